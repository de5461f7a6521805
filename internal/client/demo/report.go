package demo

import (
	"fmt"
	"strings"
	"time"
)

// Report has the results of a run.
type Report struct {
	Broker     string        `json:"broker"`
	Prefix     string        `json:"prefix"` // every name of the run begins with it
	Elapsed    time.Duration `json:"-"`
	Steps      []StepResult  `json:"steps"`
	Totals     Counts        `json:"totals"`
	Mismatches []Mismatch    `json:"mismatches,omitempty"`
	// QueuesDeleted and ExchangesDeleted are how many queues and exchanges were declared
	// and then deleted.
	QueuesDeleted    int `json:"queuesDeleted"`
	ExchangesDeleted int `json:"exchangesDeleted"`
}

// StepResult has the results of one step.
type StepResult struct {
	Number  int           `json:"step"` // from 1
	Name    string        `json:"name"`
	OK      bool          `json:"ok"`
	Elapsed time.Duration `json:"-"`
	Counts  Counts        `json:"counts"`
}

// Mismatch is one result that is not as it should be.
type Mismatch struct {
	Step int    `json:"step"`
	Name string `json:"name"`
	Text string `json:"text"` // including the numbers
}

func (r *Report) addTotals() {
	r.Totals = Counts{}
	for _, s := range r.Steps {
		r.Totals.add(s.Counts)
	}
}

// MismatchError means that the run was completed, but the numbers do not add up.
type MismatchError struct {
	Mismatches []Mismatch // at least one
}

// Error returns all mismatches in one line.
func (e *MismatchError) Error() string {
	parts := make([]string, len(e.Mismatches))
	for i, m := range e.Mismatches {
		parts[i] = fmt.Sprintf("step %d (%s): %s", m.Step, m.Name, m.Text)
	}
	return "the numbers do not add up: " + strings.Join(parts, "; ")
}
