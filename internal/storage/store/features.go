package store

// UpgradeAdvice ends every message about a feature that the format of a data directory does not have.
const UpgradeAdvice = "stop the broker and run 'warren upgrade-format'"

// MissingFeatures lists what a broker cannot do in a data directory of this format.
func MissingFeatures(format int) (list []string) {
	if format < FormatWithSubqueues {
		list = append(list, "priorities in quorum queues", "the policy keys key and fair-by for durable queues",
			"key-on-dead for durable queues", "delays in the default exchange")
	}
	if format < FormatWithUsers {
		list = append(list, "remembering who declared a queue")
	}
	return list
}
