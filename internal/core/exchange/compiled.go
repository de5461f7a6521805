package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

// compiled is a list of bindings in the form B, which a type of exchange goes through for
// each message. Adding and removing take O(1).
type compiled[B any] struct {
	list  []B
	ids   []bindingKey       // of the bindings in list
	index map[bindingKey]int // position in list
}

// add appends the binding that compile returns, unless there is one with the same key,
// arguments and destination.
func (c *compiled[B]) add(key string, args amqp.Table, d Dest, compile func() B) bool {
	id := bindingKey{key, EncodeArgs(args), d}
	if _, ok := c.index[id]; ok {
		return false
	}
	if c.index == nil {
		c.index = make(map[bindingKey]int)
	}
	c.index[id] = len(c.list)
	c.list, c.ids = append(c.list, compile()), append(c.ids, id)
	return true
}

// remove moves the last binding into the place of the removed one.
func (c *compiled[B]) remove(key string, args amqp.Table, d Dest) bool {
	id := bindingKey{key, EncodeArgs(args), d}
	i, ok := c.index[id]
	if !ok {
		return false
	}
	last := len(c.list) - 1
	c.list[i], c.ids[i] = c.list[last], c.ids[last]
	c.index[c.ids[i]] = i
	clear(c.list[last:])
	clear(c.ids[last:])
	c.list, c.ids = c.list[:last], c.ids[:last]
	delete(c.index, id)
	return true
}
