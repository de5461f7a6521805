package catalog

import "errors"

// Restore is Put for an entry from a data directory. The entry was accepted once, so its value is not
// judged again: a field of the wrong type reads as a missing one, which grants nothing. An entry
// whose virtual host or user does not exist is left out, so that it cannot apply to a later one with
// the same name. The error says that only a newer version knows the entry's kind.
func (c *Catalog) Restore(e Entry) error {
	if int(e.Kind) >= len(kindNames) || kindNames[e.Kind] == "" {
		return &InvalidError{e.Key, errors.New("this version does not know such entries")}
	}
	for _, owner := range e.owners() {
		if _, ok := c.entries[owner]; !ok {
			return nil
		}
	}
	c.entries[e.Key] = e.Value
	return nil
}
