package loadgen

import "time"

// Report is the result of a load. Counts and rates cover the measured time, which begins
// after the warm-up.
type Report struct {
	Server  string  `json:"server"`
	Seconds float64 `json:"seconds"`

	Published int64 `json:"published"`
	Confirmed int64 `json:"confirmed"` // or committed
	Refused   int64 `json:"refused"`   // basic.nack
	Returned  int64 `json:"returned"`  // basic.return
	Received  int64 `json:"received"`
	Empty     int64 `json:"empty,omitempty"` // answers get-empty

	PublishRate float64 `json:"publish_rate"` // per second; only confirmed messages if there are confirms
	ReceiveRate float64 `json:"receive_rate"`

	ConfirmLatency  *Latency `json:"confirm_latency,omitempty"`
	DeliveryLatency *Latency `json:"delivery_latency,omitempty"`

	// StalledSeconds are the seconds in which nothing was published or delivered although
	// it should have been. StalledWorkerSeconds are the same for single publishers and
	// consumers, added up.
	StalledSeconds       int `json:"stalled_seconds"`
	StalledWorkerSeconds int `json:"stalled_worker_seconds"`
	BlockedSeconds       int `json:"blocked_seconds"` // with connection.blocked in force

	ClientCPU           float64 `json:"client_cpu_seconds"`
	ClientCPUPerMillion float64 `json:"client_cpu_per_million"`
	Broker              *Usage  `json:"broker,omitempty"`

	Operations    int64   `json:"operations,omitempty"` // connections or channels, for Churn and Idle
	OperationRate float64 `json:"operation_rate,omitempty"`

	Interrupted bool     `json:"interrupted,omitempty"`
	Samples     []Sample `json:"samples,omitempty"`
}

// Usage is what the broker's process has used.
type Usage struct {
	CPUSeconds    float64 `json:"cpu_seconds"`
	CPUPerMillion float64 `json:"cpu_per_million"` // seconds per million messages (or operations)
	RSSBefore     int64   `json:"rss_before_bytes"`
	RSSAfter      int64   `json:"rss_after_bytes"`
	RSSMax        int64   `json:"rss_max_bytes"`
	RSSSettled    int64   `json:"rss_settled_bytes"` // after Config.Settle
}

// Sample has the values of one interval of a load.
type Sample struct {
	At          time.Duration `json:"at_ns"` // end of the interval, since the start
	Published   int64         `json:"published"`
	Confirmed   int64         `json:"confirmed"`
	Received    int64         `json:"received"`
	Blocked     bool          `json:"blocked,omitempty"`
	RSS         int64         `json:"rss_bytes,omitempty"`
	PublishRate float64       `json:"-"` // per second; includes unconfirmed messages
	ConfirmRate float64       `json:"-"`
	ReceiveRate float64       `json:"-"`
	Warmup      bool          `json:"warmup,omitempty"`
	Latency     *Latency      `json:"-"` // until the delivery, or until the confirm if there are no consumers
}

// Messages is the number by which the processor time is divided: the delivered messages,
// or the published ones if nobody consumes.
func (r *Report) Messages() int64 {
	if r.Operations > 0 {
		return r.Operations
	}
	if r.Received > 0 {
		return r.Received
	}
	return max(r.Confirmed, r.Published)
}

// finish computes the values that follow from the counts.
func (r *Report) finish(confirms bool) {
	in := r.Published
	if confirms {
		in = r.Confirmed
	}
	if r.Seconds > 0 {
		r.PublishRate = float64(in) / r.Seconds
		r.ReceiveRate = float64(r.Received) / r.Seconds
		r.OperationRate = float64(r.Operations) / r.Seconds
	}
	if n := r.Messages(); n > 0 {
		r.ClientCPUPerMillion = r.ClientCPU * 1e6 / float64(n)
		if r.Broker != nil {
			r.Broker.CPUPerMillion = r.Broker.CPUSeconds * 1e6 / float64(n)
		}
	}
}
