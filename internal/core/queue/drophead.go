package queue

// WouldDrop reports whether Enqueue would drop older messages to make room for one of this size.
func (m *Machine) WouldDrop(bodyBytes uint32) bool {
	return m.cfg.Overflow == DropHead && m.ready+m.held.waiting > 0 && m.wouldOverflow(bodyBytes)
}
