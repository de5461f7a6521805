package store

import "testing"

// What was deleted and declared again is there once.
func TestInspectDeclaredAgain(t *testing.T) {
	s := newSample(t)
	s.open()
	x := Definition{Kind: ExchangeDeclared, VHost: "/", Name: "again", Type: "topic"}
	b := Definition{Kind: Bound, VHost: "/", Source: "again", Name: "a", Key: "k"}
	for range 3 {
		s.d.Define(Definition{Kind: ExchangeDeleted, VHost: "/", Name: "again"})
		s.d.Define(x, b)
	}
	s.close()
	in, err := Inspect(s.fs, sampleDir)
	s.must(err)
	defer in.Close()
	exchanges, bindings := 0, 0
	for _, d := range in.Exchanges {
		if d.Name == "again" {
			exchanges++
		}
	}
	for _, d := range in.Bindings {
		if d.Source == "again" {
			bindings++
		}
	}
	if exchanges != 1 || bindings != 1 {
		t.Errorf("%d exchanges, %d bindings", exchanges, bindings)
	}
}
