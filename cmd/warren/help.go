package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/node/fault"
)

// commandGroup is a heading of the help. But for the last, the groups are the entries of the
// console's navigation.
type commandGroup struct {
	// topic is the word after "warren help".
	topic string
	title string
	// daily are the commands that "warren --help" shows. It has to fit 60 lines.
	daily []*cobra.Command
	other []*cobra.Command
	// related names the commands of other groups that this group's own help lists too.
	related []string
}

type commandGroups []commandGroup

// addTo gives root its commands, and the command "help".
func (groups commandGroups) addTo(root *cobra.Command) {
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, command := range slices.Concat(g.daily, g.other) {
			command.GroupID = g.title
			root.AddCommand(command)
		}
	}
	root.SetHelpCommand(&cobra.Command{
		Use:     "help [all|GROUP|COMMAND]",
		Short:   "Show all commands, those of a group, or the help of one",
		Long:    "Show all commands, those of a group, or the help of one command. The groups are:\n" + groups.topics() + ".",
		Example: "  warren help all\n  warren help monitoring\n  warren help gateway routes",
		GroupID: groups[len(groups)-1].title,
		RunE: func(_ *cobra.Command, words []string) error {
			return groups.help(root, words)
		},
		ValidArgsFunction: func(_ *cobra.Command, words []string, _ string) ([]string, cobra.ShellCompDirective) {
			return groups.complete(root, words), cobra.ShellCompDirectiveNoFileComp
		},
	})
}

// topics lists the groups' topics, in lines of at most 80 columns.
func (groups commandGroups) topics() string {
	topics := mapped(groups, func(g commandGroup) string { return g.topic })
	return strings.Join(wrap(strings.Join(topics, ", "), helpColumns-1), "\n")
}

// writeDaily writes what follows the description in "warren --help".
func (groups commandGroups) writeDaily(w io.Writer, root *cobra.Command) error {
	var b strings.Builder
	b.WriteString("Usage: warren [--state DIR] [--json] [--yes] COMMAND\n")
	b.WriteString("Examples:\n" + root.Example + "\n")
	for _, g := range groups {
		writeCommands(&b, g.title+":", g.daily)
	}
	b.WriteString("\nMore: warren help all, warren help GROUP, warren COMMAND --help\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// help answers "warren help WORDS". If the words name both a command and a group, the command comes first.
func (groups commandGroups) help(root *cobra.Command, words []string) error {
	topic := strings.ToLower(strings.Join(words, " "))
	if topic == "all" {
		_, err := io.WriteString(root.OutOrStdout(), usageText(root))
		return err
	}
	command, _, err := root.Find(words)
	isCommand := err == nil && (command != root || len(words) == 0)
	if isCommand {
		command.InitDefaultHelpFlag()
		if err := command.Help(); err != nil {
			return err
		}
	}
	for _, g := range groups {
		if topic == g.topic || topic == strings.ToLower(g.title) {
			return g.write(root, isCommand)
		}
	}
	if isCommand {
		return nil
	}
	unknown := fault.New(fault.Invalid, "there is no command or group %q", strings.Join(words, " "))
	if near := cmp.Or(otherWords()[topic], nearestCommand(root, words[0])); near != "" {
		return unknown.Try("warren help %s", near)
	}
	return unknown.Try("warren help all")
}

// write lists all commands of the group, alone or below the help of the command with the group's name.
func (g commandGroup) write(root *cobra.Command, belowCommand bool) error {
	commands := commandsOf(root, g.title)
	for _, command := range root.Commands() {
		if slices.Contains(g.related, command.Name()) {
			commands = append(commands, command)
		}
	}

	var b strings.Builder
	writeCommands(&b, g.title+":", commands)
	text := b.String()
	if !belowCommand {
		text = strings.TrimPrefix(text, "\n") + fmt.Sprintf(moreHelp, root.Name())
	}
	_, err := io.WriteString(root.OutOrStdout(), text)
	return err
}

// complete lists what may follow "warren help WORDS".
func (groups commandGroups) complete(root *cobra.Command, words []string) []string {
	parent, rest, err := root.Find(words)
	if err != nil || len(rest) > 0 {
		return nil
	}
	var next, names []string
	for _, command := range parent.Commands() {
		if command.IsAvailableCommand() {
			next = append(next, cobra.CompletionWithDesc(command.Name(), command.Short))
			names = append(names, command.Name())
		}
	}
	if parent != root {
		return next
	}
	next = append(next, cobra.CompletionWithDesc("all", "Every command"))
	for _, g := range groups {
		if !slices.Contains(names, g.topic) {
			next = append(next, cobra.CompletionWithDesc(g.topic, "The group "+g.title))
		}
	}
	return next
}
