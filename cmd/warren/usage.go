package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpColumns is the width of all help.
const helpColumns = 80

// moreHelp ends a list of verbs. Its argument is the command that they belong to.
const moreHelp = "\nUse \"%s [command] --help\" for more information about a command.\n"

// usageText tells how a verb is written. Cobra's own usage text can be changed only by a
// template, which makes the linker keep every method of every type.
func usageText(cmd *cobra.Command) string {
	var b strings.Builder
	b.WriteString("Usage:")
	if cmd.Runnable() {
		b.WriteString("\n  " + cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		b.WriteString("\n  " + cmd.CommandPath() + " [command]")
	}
	b.WriteString("\n")
	if cmd.HasExample() {
		b.WriteString("\nExamples:\n" + cmd.Example + "\n")
	}
	if cmd.HasAvailableSubCommands() {
		for _, g := range cmd.Groups() {
			writeVerbs(&b, g.Title, verbsOf(cmd, g.ID))
		}
		if !cmd.AllChildCommandsHaveGroup() {
			title := "Available Commands:"
			if len(cmd.Groups()) > 0 {
				title = "Additional Commands:"
			}
			writeVerbs(&b, title, verbsOf(cmd, ""))
		}
	}
	flags(&b, "Flags:", cmd.LocalFlags())
	flags(&b, "Global Flags:", cmd.InheritedFlags())
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, moreHelp, cmd.CommandPath())
	}
	return b.String()
}

// verbsOf lists the verbs of parent that are in a group and not hidden, by name.
func verbsOf(parent *cobra.Command, group string) (verbs []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.GroupID == group && (c.IsAvailableCommand() || c.Name() == "help") {
			verbs = append(verbs, c)
		}
	}
	return verbs
}

func writeVerbs(b *strings.Builder, title string, verbs []*cobra.Command) {
	if len(verbs) == 0 {
		return
	}
	b.WriteString("\n" + title + "\n")
	for _, c := range verbs {
		fmt.Fprintf(b, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
	}
}

func flags(b *strings.Builder, title string, set *pflag.FlagSet) {
	if set.HasAvailableFlags() {
		b.WriteString("\n" + title + "\n" + strings.TrimRight(set.FlagUsagesWrapped(helpColumns), " \n") + "\n")
	}
}
