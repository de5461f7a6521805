package mgmtclient

import "testing"

func TestExportLosesOnlyBindingsToQueuesThatItLacks(t *testing.T) {
	const (
		queues   = `"queues":[{"vhost":"a","name":"orders","arguments":{"x-max-length":9007199254740993}}]`
		good     = `{"vhost":"a","destination":"orders","destination_type":"queue"},{"vhost":"a","destination":"next","destination_type":"exchange"}`
		dangling = `{"vhost":"a","destination":"pidbox","destination_type":"queue"},{"vhost":"b","destination":"orders","destination_type":"queue"}`
		whole    = `{"bindings":[` + good + `],` + queues + `}`
	)
	for file, want := range map[string]string{
		`{"bindings":[` + dangling + `,` + good + `],` + queues + `}`: whole,
		`{"bindings":[` + dangling + `]}`:                             `{"bindings":[]}`,
		" " + whole:                                                   " " + whole,
		`{"bindings":7}`:                                              `{"bindings":7}`,
		`null`:                                                        `null`,
	} {
		if got := string(withoutExclusiveBindings([]byte(file))); got != want {
			t.Errorf("%s has become %s", file, got)
		}
	}
}
