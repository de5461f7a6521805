package reliable_test

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/reliable"
)

// An export can be read without a broker.
func ExampleReadDeadLetters() {
	export := strings.NewReader(`{"id":"o1","queue":"orders","reason":"attempts","error":"timeout","body":"order 1"}
{"id":"o2","queue":"orders","reason":"permanent","error":"no such customer","body":"order 2"}`)
	timeouts := reliable.Filter{ErrorContains: "timeout"}
	for dead, err := range reliable.ReadDeadLetters(export) {
		if err != nil {
			fmt.Println(err)
			return
		}
		if timeouts.Matches(&dead) {
			fmt.Printf("%s: %s\n", dead.ID, dead.Body)
		}
	}
	// Output: o1: order 1
}
