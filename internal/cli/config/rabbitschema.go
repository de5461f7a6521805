package config

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/platform/nearest"
)

// rabbitSchema has the names of the keys of RabbitMQ 4.3 and its plugins, one a line. A word that
// begins with $ stands for any word. TestSchemaIsRabbitMQs renews it.
//
//go:embed rabbitschema.txt
var rabbitSchema string

// formerKeys were in RabbitMQ 3, and are still in people's files.
const formerKeys = `amqp1_0.$name mqtt.default_user mqtt.default_pass cluster_formation.randomized_startup_delay_range.$end
	stream.replication.$name quorum_queue.cluster_size`

// schema tells keys that RabbitMQ has from mistakes. It has the words of each key, by the first.
type schema map[string][][]string

func newSchema() schema {
	s := schema{}
	for key := range strings.FieldsSeq(rabbitSchema + formerKeys) {
		words := strings.Split(key, ".")
		s[words[0]] = append(s[words[0]], words)
	}
	return s
}

func (s schema) has(key string) bool {
	words := strings.Split(key, ".")
	return slices.ContainsFunc(s[words[0]], func(pattern []string) bool {
		return slices.EqualFunc(pattern, words, func(p, w string) bool { return p == w || p[0] == '$' })
	})
}

// unknownRabbitKey refuses a key, as RabbitMQ does: it may be a misspelled restriction.
func unknownRabbitKey(key string, suggest bool) refusal {
	if suggest && len(key) < 100 {
		if near := nearest.Word(key, strings.Fields(rabbitSchema)); near != "" {
			return refusal("RabbitMQ has no such key: write " + near + " if you mean that")
		}
	}
	return "RabbitMQ has no such key: correct or remove it"
}
