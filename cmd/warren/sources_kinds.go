package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

type kindJSON struct {
	Name string `json:"name"`
	Help string `json:"help"`
	// Example is an example of a target.
	Example string `json:"example"`
	// Secret says what the secret is, and is empty for a kind that takes none.
	Secret  string       `json:"secret"`
	Options []optionJSON `json:"options"`
}

type optionJSON struct {
	Name string `json:"name"`
	// Type is `text`, `flag`, `number`, `duration`, `regexp` or `file`.
	Type    string   `json:"type"`
	Help    string   `json:"help"`
	Default string   `json:"default"`
	Choices []string `json:"choices"`
	// List means that the option can be repeated.
	List bool `json:"list"`
}

func kindOf(k *agentlessv1.Kind) kindJSON {
	out := kindJSON{k.GetName(), k.GetHelp(), k.GetExample(), k.GetSecret(), []optionJSON{}}
	for _, o := range k.GetOptions() {
		typ := strings.ToLower(strings.TrimPrefix(o.GetType().String(), "OPTION_TYPE_"))
		out.Options = append(out.Options, optionJSON{o.GetName(), typ, o.GetHelp(), o.GetDefault(), nonNil(o.GetChoices()), o.GetList()})
	}
	return out
}

func kindNames() (names []string) {
	for _, k := range client.SourceKinds() {
		names = append(names, k.GetName())
	}
	return names
}

// kindsHelp lists the kinds with their flags, for the help of "sources add".
func kindsHelp() string {
	lines := []string{`Each KIND, with an example of its TARGET and the further flags that`, `"warren sources kinds KIND" describes:`}
	for _, k := range client.SourceKinds() {
		words := k.GetExample()
		for _, o := range k.GetOptions() {
			words += " --" + o.GetName()
		}
		name := k.GetName()
		for _, line := range wrap(words, 68) {
			lines = append(lines, fmt.Sprintf("  %-9s %s", name, line))
			name = ""
		}
	}
	return strings.Join(lines, "\n")
}

func newSourcesKinds(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "kinds [KIND]",
		Short:             "List the kinds of sources, or the flags of one",
		Example:           "  warren sources kinds\n  warren sources kinds snmp",
		Args:              upTo(1),
		ValidArgsFunction: a.completeArgs(oneOf(kindNames()...)),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return a.showKind(args[0])
			}
			out := []kindJSON{}
			rows := [][]string{}
			for _, k := range client.SourceKinds() {
				out = append(out, kindOf(k))
				rows = append(rows, []string{k.GetName(), k.GetExample(), k.GetHelp()})
			}
			if a.json {
				// JSON of sources kinds: This list is printed if you name no kind.
				return a.printJSON(out)
			}
			return a.table([]string{"KIND", "TARGET", "WHAT IT READS"}, rows)
		},
	}
}

func (a *app) showKind(name string) error {
	if client.SourceKind(name) == nil {
		return fault.New(fault.NotFound, "there is no kind of source %.40q", name).Try("one of %s", strings.Join(kindNames(), ", "))
	}
	k := kindOf(client.SourceKind(name))
	if a.json {
		// JSON of sources kinds: This one object is printed instead if you name a kind.
		return a.printJSON(k)
	}
	fmt.Fprintf(a.out, "%s\n  warren sources add %s NAME %s\n\n", k.Help, k.Name, k.Example)
	var rows [][]string
	if k.Secret != "" {
		rows = append(rows, []string{"--secret-file FILE", k.Secret})
	}
	for _, o := range k.Options {
		if len(o.Choices) > 0 {
			o.Help += ": " + strings.Join(o.Choices, ", ")
		}
		if o.Default != "" {
			o.Help += " (default " + o.Default + ")"
		}
		if o.List {
			o.Help += "; can be repeated"
		}
		rows = append(rows, []string{strings.TrimSuffix("--"+o.Name+" "+strings.ToUpper(o.Type), " FLAG"), o.Help})
	}
	return a.table([]string{"FLAG", "MEANING"}, rows)
}
