package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/platform/nearest"
)

// NewGroup completes cmd as a command that only contains others.
func NewGroup(cmd *cobra.Command, members ...*cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = cobra.ArbitraryArgs, Group
	cmd.AddCommand(members...)
	return cmd
}

// Group is the body of a command that only contains other commands. Without arguments it
// prints its help, otherwise it says what is wrong.
func Group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	var known []string
	elsewhere := "" // the same command in a group, such as "ctl status" for "status"
	for _, c := range cmd.Commands() {
		if c.Hidden {
			continue
		}
		known = append(known, c.Name())
		for _, sub := range c.Commands() {
			if elsewhere == "" && sub.Name() == args[0] {
				elsewhere = c.Name() + " " + sub.Name()
			}
		}
	}
	text := fmt.Sprintf("unknown command %q", args[0])
	if near := cmp.Or(elsewhere, nearest.Word(args[0], known)); near != "" {
		text += fmt.Sprintf(", did you mean %q?", near)
	}
	return Usagef(cmd, "%s", text)
}

// FlagError turns the errors of the flag library into usage errors. For a mistyped flag
// it suggests the nearest one.
func FlagError(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	var invalid *pflag.InvalidValueError
	if errors.As(err, &invalid) {
		f := invalid.GetFlag()
		return Usagef(cmd, "--%s: %q is not %s", f.Name, invalid.GetValue(), valueKind(f.Value.Type()))
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return Usagef(cmd, "%s", err)
	}
	name := unknown.GetSpecifiedName()
	if unknown.GetSpecifiedShortnames() != "" {
		return Usagef(cmd, "unknown flag -%s", name)
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
	text := "unknown flag --" + name
	if near := nearest.Word(name, known); near != "" {
		text += ", did you mean --" + near + "?"
	}
	return Usagef(cmd, "%s", text)
}

// valueKind describes the values of a flag type.
func valueKind(flagType string) string {
	switch flagType {
	case "duration":
		return "a duration such as 500ms, 10s or 5m"
	case "bool":
		return "true or false"
	case "stringSlice":
		return "a list separated by commas"
	case "float64":
		return "a number"
	case "uint8":
		return "a whole number from 0 to 255"
	}
	return "a whole number"
}

// NoArgs refuses all positional arguments.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return Usagef(cmd, "%s takes no argument, got %q", cmd.Name(), args[0])
	}
	return nil
}

// ExactArgs requires all of the named arguments, and no others.
func ExactArgs(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		for i := range min(len(args), len(names)) {
			if args[i] == "" {
				return EmptyName(cmd, names[i])
			}
		}
		if len(args) == len(names) {
			return nil
		}
		return WrongArgs(cmd, strings.Join(names, " "), len(args))
	}
}

// WrongArgs says which arguments a command needs, and how many it got.
func WrongArgs(cmd *cobra.Command, needs string, got int) error {
	arguments := "arguments"
	if got == 1 {
		arguments = "argument"
	}
	return Usagef(cmd, "%s needs %s, got %d %s", cmd.Name(), needs, got, arguments)
}

// EmptyName refuses an empty argument. In the protocol an empty name has a special
// meaning, and in a script it is probably a variable that was not set.
func EmptyName(cmd *cobra.Command, name string) error {
	return Usagef(cmd, "%s is empty (is a variable not set?)", name)
}

// NamesOnly accepts any number of arguments, but no empty ones.
func NamesOnly(cmd *cobra.Command, args []string) error {
	if slices.Contains(args, "") {
		return EmptyName(cmd, "a name")
	}
	return nil
}
