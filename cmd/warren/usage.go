package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpColumns is the width of all help.
const helpColumns = 80

// moreHelp ends a list of commands. Its argument is the command that they belong to.
const moreHelp = "\nUse \"%s [command] --help\" for more information about a command.\n"

// usageText tells how a command is written. Cobra's own usage text can be changed only by a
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
			writeCommands(&b, g.Title, commandsOf(cmd, g.ID))
		}
		if !cmd.AllChildCommandsHaveGroup() {
			title := "Available Commands:"
			if len(cmd.Groups()) > 0 {
				title = "Additional Commands:"
			}
			writeCommands(&b, title, commandsOf(cmd, ""))
		}
	}
	flags(&b, "Flags:", cmd.LocalFlags())
	flags(&b, "Global Flags:", cmd.InheritedFlags())
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, moreHelp, cmd.CommandPath())
	}
	return b.String()
}

// commandsOf lists the commands of parent that are in a group and not hidden, by name.
func commandsOf(parent *cobra.Command, group string) (commands []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.GroupID == group && (c.IsAvailableCommand() || c.Name() == "help") {
			commands = append(commands, c)
		}
	}
	return commands
}

func writeCommands(b *strings.Builder, title string, commands []*cobra.Command) {
	if len(commands) == 0 {
		return
	}
	b.WriteString("\n" + title + "\n")
	for _, c := range commands {
		fmt.Fprintf(b, "  %-*s %s\n", c.NamePadding(), c.Name(), c.Short)
	}
}

func flags(b *strings.Builder, title string, set *pflag.FlagSet) {
	if set.HasAvailableFlags() {
		b.WriteString("\n" + title + "\n" + strings.TrimRight(set.FlagUsagesWrapped(helpColumns), " \n") + "\n")
	}
}
