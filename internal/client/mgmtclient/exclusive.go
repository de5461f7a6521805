package mgmtclient

import (
	"encoding/json"
	"slices"
)

// withoutExclusiveBindings removes the bindings to queues that an export does not have. RabbitMQ 4.3 leaves out exclusive
// queues, such as those of every Celery worker, but not their bindings, and no broker imports such a file. Any other file is
// returned as it is.
func withoutExclusiveBindings(file json.RawMessage) json.RawMessage {
	type queue struct{ VHost, Name string }
	var parts map[string]json.RawMessage
	var lists struct {
		Queues   []queue
		Bindings []json.RawMessage
	}
	if json.Unmarshal(file, &parts) != nil || json.Unmarshal(file, &lists) != nil {
		return file // whoever reads it will say what is wrong
	}
	exported := make(map[queue]bool, len(lists.Queues))
	for _, q := range lists.Queues {
		exported[q] = true
	}
	all := len(lists.Bindings)
	kept := slices.DeleteFunc(lists.Bindings, func(text json.RawMessage) bool {
		var b Binding
		return json.Unmarshal(text, &b) == nil && b.DestinationType == "queue" && !exported[queue{b.VHost, b.Destination}]
	})
	if len(kept) == all {
		return file
	}
	parts["bindings"], _ = json.Marshal(kept) // cannot fail: all of it has just been read
	mended, _ := json.Marshal(parts)
	return mended
}
