package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"warren/node/fault"
)

// verbGroup is a heading of the help. But for the last, the groups are the entries of the
// console's navigation.
type verbGroup struct {
	// topic is the word after "warren help".
	topic string
	title string
	// daily are the verbs that "warren --help" shows. It has to fit 60 lines.
	daily []*cobra.Command
	other []*cobra.Command
}

type verbGroups []verbGroup

// addTo gives root its verbs, and the command "help".
func (groups verbGroups) addTo(root *cobra.Command) {
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, verb := range slices.Concat(g.daily, g.other) {
			verb.GroupID = g.title
			root.AddCommand(verb)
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
func (groups verbGroups) topics() string {
	topics := mapped(groups, func(g verbGroup) string { return g.topic })
	return strings.Join(wrap(strings.Join(topics, ", "), helpColumns-1), "\n")
}

// writeDaily writes what follows the description in "warren --help".
func (groups verbGroups) writeDaily(w io.Writer, root *cobra.Command) error {
	var b strings.Builder
	b.WriteString("Usage: warren [--state DIR] [--json] [--yes] COMMAND\n")
	b.WriteString("\nExamples:\n" + root.Example + "\n")
	for _, g := range groups {
		writeVerbs(&b, g.title+":", g.daily)
	}
	b.WriteString("\n\"warren help all\" lists every command, \"warren help monitoring\" those of one\n")
	b.WriteString("group, and \"warren COMMAND --help\" explains a command.\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// help answers "warren help WORDS". If the words name both a verb and a group, the verb comes first.
func (groups verbGroups) help(root *cobra.Command, words []string) error {
	topic := strings.ToLower(strings.Join(words, " "))
	if topic == "all" {
		_, err := io.WriteString(root.OutOrStdout(), usageText(root))
		return err
	}
	verb, _, err := root.Find(words)
	isVerb := err == nil && (verb != root || len(words) == 0)
	if isVerb {
		verb.InitDefaultHelpFlag()
		if err := verb.Help(); err != nil {
			return err
		}
	}
	for _, g := range groups {
		if topic == g.topic || topic == strings.ToLower(g.title) {
			return g.write(root, isVerb)
		}
	}
	if isVerb {
		return nil
	}
	unknown := fault.New(fault.Invalid, "there is no command or group %q", strings.Join(words, " "))
	if near := nearVerb(root, words[0]); near != "" {
		return unknown.Try("warren help %s", near)
	}
	return unknown.Try("warren help all")
}

// write lists all verbs of the group, alone or below the help of the verb with the group's name.
func (g verbGroup) write(root *cobra.Command, belowVerb bool) error {
	var b strings.Builder
	writeVerbs(&b, g.title+":", verbsOf(root, g.title))
	text := b.String()
	if !belowVerb {
		text = strings.TrimPrefix(text, "\n") + fmt.Sprintf(moreHelp, root.Name())
	}
	_, err := io.WriteString(root.OutOrStdout(), text)
	return err
}

// complete lists what may follow "warren help WORDS".
func (groups verbGroups) complete(root *cobra.Command, words []string) []string {
	parent, rest, err := root.Find(words)
	if err != nil || len(rest) > 0 {
		return nil
	}
	var next, names []string
	for _, verb := range parent.Commands() {
		if verb.IsAvailableCommand() {
			next = append(next, cobra.CompletionWithDesc(verb.Name(), verb.Short))
			names = append(names, verb.Name())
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
