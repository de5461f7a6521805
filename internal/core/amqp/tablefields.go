package amqp

// NextField splits the first entry off a table's body. value is in wire form, as TableField returns it. It is nil at
// the end of the table, and if the entry is invalid.
func NextField(raw []byte) (key, value, rest []byte) {
	if len(raw) == 0 || 1+int(raw[0]) >= len(raw) {
		return nil, nil, nil
	}
	n, left := 1+int(raw[0]), MaxTableValues
	used, err := scanValue(raw[n:], 1, &left)
	if err != nil {
		return nil, nil, nil
	}
	return raw[1:n], raw[n : n+used], raw[n+used:]
}
