package policy

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

// Check returns what is wrong with a policy, in the words of RabbitMQ's management API
// without the leading "Validation failed". kind is catalog.Policies or
// catalog.OperatorPolicies. Values in the definition are those of a JSON document, with
// whole numbers as any integer type.
func Check(kind catalog.Kind, name string, p catalog.Policy) error {
	return errors.Join(checkDefinition(kind, p.Definition), checkApplyTo(p.ApplyTo), checkPattern(p.Pattern))
}

// Parse makes a policy from the fields that a client sent: pattern, definition, apply-to
// and priority, of any type. It ignores other fields. Its errors are those of Check.
func Parse(kind catalog.Kind, name string, fields amqp.Table) (catalog.Policy, error) {
	p := catalog.Policy{ApplyTo: "all"}
	var errs []error
	v, _ := fields.Get("definition")
	if definition, ok := v.(amqp.Table); ok {
		p.Definition = definition
		errs = append(errs, checkDefinition(kind, definition))
	} else {
		errs = append(errs, fmt.Errorf("definition should be an object, actually was %s", term(v)))
	}
	if v, ok := fields.Get("apply-to"); ok {
		if p.ApplyTo, ok = v.(string); ok {
			errs = append(errs, checkApplyTo(p.ApplyTo))
		} else {
			errs = append(errs, checkApplyTo(term(v)))
		}
	}
	v, _ = fields.Get("pattern")
	if text, ok := v.(string); ok {
		p.Pattern = text
		errs = append(errs, checkPattern(text))
	} else {
		errs = append(errs, fmt.Errorf("pattern should be a binary but was %s", term(v)))
	}
	if v, ok := fields.Get("priority"); ok {
		if p.Priority, ok = wholeNumber(v); !ok {
			errs = append(errs, fmt.Errorf("priority should be a number, actually was %s", term(v)))
		}
	}
	return p, errors.Join(errs...)
}

// wholeNumber also accepts 1e3, because JSON does not distinguish it from 1000. RabbitMQ
// accepts any number as a priority.
func wholeNumber(v any) (int64, bool) {
	if f, ok := v.(float64); ok && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
		return int64(f), true
	}
	return amqp.Int(v)
}

func checkApplyTo(to string) error {
	if _, ok := targets(to); !ok {
		return fmt.Errorf("apply-to '%s' unrecognised; should be one of: "+
			"'queues', 'classic_queues',  'quorum_queues', 'streams', 'exchanges', or 'all'", to)
	}
	return nil
}

func checkPattern(text string) error {
	if len(text) > pattern.MaxBytes {
		return fmt.Errorf("pattern must not exceed %d bytes", pattern.MaxBytes)
	}
	if _, err := pattern.Compile(text); err != nil {
		return fmt.Errorf("pattern should be regular expression but is invalid: %s", whyInvalid(text, err))
	}
	return nil
}

func checkDefinition(kind catalog.Kind, definition amqp.Table) error {
	if len(definition) == 0 {
		return errors.New("no policy provided")
	}
	unknown := amqp.Table{}
	for _, f := range sorted(definition) {
		k, _ := keyNamed(f.Key)
		if !Known(kind, f.Key) {
			unknown = append(unknown, f)
		} else if !k.valid(f.Value) {
			return fmt.Errorf("%s %s", term(f.Value), k.wrong)
		}
	}
	if len(unknown) > 0 {
		return fmt.Errorf("%s are not recognised policy settings", settings(unknown))
	}
	_, fair := definition.Get("fair-by")
	if _, keyed := definition.Get("key"); fair && keyed {
		return errors.New("a policy can have only one of fair-by and key")
	}
	return checkDelayedRetry(definition)
}

// checkDelayedRetry checks that the keys for delayed retries fit together.
func checkDelayedRetry(definition amqp.Table) error {
	kind, typed := definition.Get("delayed-retry-type")
	least, hasLeast := definition.Get("delayed-retry-min")
	most, hasMost := definition.Get("delayed-retry-max")
	if typed && kind != "disabled" && !hasLeast {
		return fmt.Errorf("delayed-retry-min is required when delayed-retry-type is %v", kind)
	}
	a, _ := amqp.Int(least)
	b, _ := amqp.Int(most)
	if hasLeast && hasMost && b < a {
		return fmt.Errorf("delayed-retry-max (%d) must not be smaller than delayed-retry-min (%d)", b, a)
	}
	return nil
}

// sorted returns a table sorted by key, which is the order of RabbitMQ's maps.
func sorted(t amqp.Table) amqp.Table {
	t = slices.Clone(t)
	slices.SortStableFunc(t, func(a, b amqp.Field) int { return strings.Compare(a.Key, b.Key) })
	return t
}
