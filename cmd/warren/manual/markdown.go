package manual

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Markdown is one page with every command below root.
func Markdown(root *cobra.Command) []byte {
	var b bytes.Buffer
	w := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	w("# All commands")
	w("\nThe help text of every command, generated from the binary. [The command line](cli.md) has the conventions and exit codes, and [JSON output](json.md) what `--json` prints.")
	w("\n`%s`\n", synopsis(root))
	markdownFlags(&b, flags(root.PersistentFlags()))
	group := ""
	commands := All(root)[1:]
	for i, c := range commands {
		if g := c.GroupID; g != "" && g != group {
			group = g
			w("\n## %s", group)
		}
		w("\n### %s\n", heading(c))
		w("`%s`", synopsis(c))
		for _, p := range paragraphs(long(c)) {
			if shown(p) {
				p = "```\n" + p + "\n```"
			}
			w("\n%s", p)
		}
		own, shared, earlier := split(c, commands[:i])
		if len(own) > 0 {
			w("")
			markdownFlags(&b, own)
		}
		if earlier != nil {
			w("\nAs for [%s](#%s): `%s`.", heading(earlier), strings.ReplaceAll(heading(earlier), " ", "-"), strings.Join(shared, "`, `"))
		}
		if c.Example != "" {
			w("\n```\n%s\n```", example(c))
		}
	}
	return b.Bytes()
}

func heading(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// worthALink is the number of equal flags from which a link replaces their rows.
const worthALink = 10

// split finds the first of the commands before cmd that has many of its flags with
// the same text, as all commands that start a job do. It returns the flags that
// still need a row, the names of the others, and that command, or nil.
func split(cmd *cobra.Command, before []*cobra.Command) (own []flag, shared []string, earlier *cobra.Command) {
	all := flags(cmd.NonInheritedFlags())
	for _, other := range before {
		theirs := flags(other.NonInheritedFlags())
		own = nil
		shared = nil
		for _, f := range all {
			if slices.Contains(theirs, f) {
				shared = append(shared, "--"+f.name)
			} else {
				own = append(own, f)
			}
		}
		if len(shared) >= worthALink {
			return own, shared, other
		}
	}
	return all, nil, nil
}

func markdownFlags(b *bytes.Buffer, list []flag) {
	b.WriteString("| flag | what it does |\n|---|---|\n")
	for _, f := range list {
		fmt.Fprintf(b, "| `%s` | %s |\n", f.written, strings.NewReplacer("|", `\|`, "<", "&lt;", "*", `\*`, "_", `\_`).Replace(f.usage))
	}
}
