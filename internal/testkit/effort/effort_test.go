package effort

import "testing"

func TestOf(t *testing.T) {
	t.Setenv(Variable, "7")
	want := 70
	if testing.Short() {
		want = 3
	}
	if n := Of(t, 3, 10); n != want {
		t.Errorf("%d, want %d", n, want)
	}
	if Raised(t) == testing.Short() {
		t.Errorf("raised: %v", Raised(t))
	}
	t.Setenv(Variable, "")
	if Raised(t) {
		t.Error("raised without the variable")
	}
	if n := Of(t, 3, 10); n != 3 && n != 10 {
		t.Errorf("%d without the variable", n)
	}
	if testing.Short() {
		return
	}
	for _, bad := range []string{"0", "-1", "many", "10001"} {
		t.Setenv(Variable, bad)
		probe := &failing{TB: t}
		func() {
			defer func() { recover() }()
			Of(probe, 3, 10)
		}()
		if !probe.failed {
			t.Errorf("%s is accepted", bad)
		}
	}
}

// failing notes that a test was failed, and goes on.
type failing struct {
	testing.TB
	failed bool
}

func (f *failing) Helper() {}
func (f *failing) Fatalf(string, ...any) {
	f.failed = true
	panic("the test ends here")
}
