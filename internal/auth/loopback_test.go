package auth

import (
	"context"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
)

// admitsAll is a directory in which every name has the password that is given.
type admitsAll struct{ Source }

func (admitsAll) Login(_ context.Context, a Attempt) (who Identity, err error) {
	who.Name = a.Name
	return who, nil
}

func TestAnotherSpellingIsLimitedToLoopbackToo(t *testing.T) {
	u := New(func() *catalog.Catalog { return nil })
	u.LimitToLoopback("anna lee")
	directory := Backend{Login: admitsAll{}, Rights: admitsAll{}}
	for name, remote := range map[string]bool{"anna lee": false, "ANNA Lee": false, " anna  lee ": false, "anna": true} {
		if _, err := u.askOne(From{}, Attempt{Name: name}, directory); (err == nil) != remote {
			t.Errorf("%q from elsewhere: %v", name, err)
		}
		if _, err := u.askOne(From{Loopback: true}, Attempt{Name: name}, directory); err != nil {
			t.Errorf("%q from this machine: %v", name, err)
		}
	}
}
