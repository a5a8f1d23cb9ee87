package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"warren/cmd/warren/manual"
	"warren/internal/testing/needtest"
	"warren/node/fault"
)

var update = flag.Bool("update", false, "write docs/verbs.md anew")

// TestVerbsPage holds the manual against the program.
func TestVerbsPage(t *testing.T) {
	t.Parallel()
	const page = "../../docs/verbs.md"
	want := manual.Markdown(newRoot(standard()))
	if *update {
		if err := os.WriteFile(page, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Error("docs/verbs.md is not what the verbs say; try: make generate")
	}
}

// TestVerbsPageHasEveryFlag: where the page links to the flags of another command, it
// still names them, and that command explains them in the same words.
func TestVerbsPageHasEveryFlag(t *testing.T) {
	t.Parallel()
	root := newRoot(standard())
	sections := sectionsOf(string(manual.Markdown(root)))
	links := 0
	for _, cmd := range manual.All(root)[1:] {
		body := sections[strings.TrimPrefix(cmd.CommandPath(), "warren ")]
		link := regexp.MustCompile(`(?m)^As for \[(.+)\]\(.*$`).FindStringSubmatch(body)
		cmd.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
			row := regexp.MustCompile("(?m)^\\| `(-., )?--" + f.Name + "[ `]")
			if f.Hidden || f.Name == "help" || row.MatchString(body) {
				return
			}
			if link == nil || !strings.Contains(link[0], "`--"+f.Name+"`") || !row.MatchString(sections[link[1]]) {
				t.Errorf("%s: nothing of --%s", cmd.CommandPath(), f.Name)
				return
			}
			links++
			other, _, _ := root.Find(strings.Fields(link[1]))
			if theirs := other.Flag(f.Name); theirs.Usage != f.Usage || theirs.DefValue != f.DefValue {
				t.Errorf("%s: --%s is not that of %s", cmd.CommandPath(), f.Name, link[1])
			}
		})
	}
	if links == 0 {
		t.Error("the flags of jobs are repeated for each verb")
	}
}

// TestCommandLinePage checks that docs/cli.md has each exit code, and names only commands and flags that exist.
func TestCommandLinePage(t *testing.T) {
	t.Parallel()
	text := readPage(t, "cli.md")
	for kind := fault.Internal; kind <= fault.Unavailable; kind++ {
		if !regexp.MustCompile(fmt.Sprintf(`(?m)^\| %d \| %s`, int(kind), kind)).MatchString(text) {
			t.Errorf("docs/cli.md does not explain exit code %d as %q", int(kind), kind)
		}
	}

	root := newRoot(standard())
	known := map[string]bool{"--help": true}
	for _, cmd := range manual.All(root) {
		for _, set := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
			set.VisitAll(func(f *pflag.Flag) { known["--"+f.Name] = true })
		}
	}
	for _, f := range regexp.MustCompile("--[a-z][a-z-]+").FindAllString(text, -1) {
		if !known[f] {
			t.Errorf("docs/cli.md: there is no %s", f)
		}
	}

	exitCodes, _, _ := strings.Cut(text, "## Problems")
	for _, cell := range regexp.MustCompile("(?m)^\\| `(.+?)` \\|").FindAllStringSubmatch(exitCodes, -1) {
		for invocation := range strings.SplitSeq(cell[1], "`, `") {
			name, _, _ := strings.Cut(invocation, " --")
			if _, rest, err := root.Find(strings.Fields(name)); err != nil || len(rest) > 0 {
				t.Errorf("docs/cli.md: there is no warren %s", name)
			}
		}
	}
}

func TestTheManualSaysWhatEachCommandPrintsWithJSON(t *testing.T) {
	t.Parallel()
	described := sectionsOf(readPage(t, "json.md"))
	withoutJSON := regexp.MustCompile(`except for errors: [^.]+`).FindString(readPage(t, "cli.md"))
	for _, cmd := range manual.All(newRoot(standard()))[1:] {
		name := strings.TrimPrefix(cmd.CommandPath(), "warren ")
		isDescribed := described[name] != ""
		if !cmd.HasSubCommands() && isDescribed == strings.Contains(withoutJSON, "`"+name+"`") {
			t.Errorf("%s has to be either in docs/json.md or among those that ignore --json in docs/cli.md; see go doc ./scripts/jsonkeys", name)
		}
	}
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestManualNamesRealVerbs: each command line that the manual shows, in backquotes
// or at the start of a line, has a command and flags that exist.
func TestManualNamesRealVerbs(t *testing.T) {
	t.Parallel()
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages: %v", len(pages), err)
	}
	root := newRoot(standard())
	root.InitDefaultHelpCmd()
	line := regexp.MustCompile("(?m)`(?:sudo )?warren ([a-z][^`\n]*)`|^ *(?:\\$ |sudo )warren ([a-z].*)$|^ *warren ([a-z][^.\n]*--.*)$")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range line.FindAllStringSubmatch(string(text), -1) {
			own, _, _ := strings.Cut(m[1]+m[2]+m[3], " -- ")
			own, _, _ = strings.Cut(own, " | ")
			own, _, _ = strings.Cut(own, " && warren ")
			words := strings.Fields(own)
			if words[0] == "hold-terminals" || words[0] == "host-terminal" { // helper processes, not commands
				continue
			}
			cmd, _, err := root.Find(words)
			if err != nil || cmd == root {
				t.Errorf("%s: there is no warren %s", filepath.Base(page), words[0])
				continue
			}
			for _, word := range words {
				name, isFlag := strings.CutPrefix(word, "--")
				if name, _, _ = strings.Cut(name, "="); isFlag && name != "help" && cmd.Flag(name) == nil {
					t.Errorf("%s: %s has no --%s", filepath.Base(page), cmd.CommandPath(), name)
				}
			}
		}
	}
}

// sectionsOf returns the text under each heading of the third level.
func sectionsOf(page string) map[string]string {
	sections := map[string]string{}
	for _, part := range strings.Split(page, "\n### ")[1:] {
		heading, body, _ := strings.Cut(part, "\n")
		sections[heading], _, _ = strings.Cut(body, "\n## ")
	}
	return sections
}

// TestManPages has each read by the system's own reader, where there is one.
func TestManPages(t *testing.T) {
	t.Parallel()
	root := newRoot(standard())
	commands := manual.All(root)
	if len(commands) < 40 {
		t.Errorf("%d man pages", len(commands))
	}
	for _, cmd := range commands {
		page := manual.Man(cmd, "1.2.3")
		for line := range strings.SplitSeq(string(page), "\n") {
			if strings.HasPrefix(line, ".") && !regexp.MustCompile(`^\.(TH|SH|B|BR|I|TP|PP|nf|fi)\b`).MatchString(line) {
				t.Errorf("%s: a request that nobody meant: %s", cmd.CommandPath(), line)
			}
		}
		for _, want := range []string{".SH NAME\n", ".SH SYNOPSIS\n", ".SH EXAMPLES\n", `\-\-json`} {
			if cmd.HasParent() && !strings.Contains(string(page), want) {
				t.Errorf("%s: no %q", cmd.CommandPath(), want)
			}
		}
	}
	needtest.Programs(t, "groff")
	for _, cmd := range commands {
		c := exec.CommandContext(t.Context(), "groff", "-K", "utf8", "-man", "-Tutf8", "-ww", "-z")
		c.Stdin = bytes.NewReader(manual.Man(cmd, "1.2.3"))
		if out, err := c.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", cmd.CommandPath(), err, out)
		}
	}
}

// TestManualFiles: the same commands give the same bytes.
func TestManualFiles(t *testing.T) {
	t.Parallel()
	one, err := manualFiles(newRoot(standard()))
	if err != nil {
		t.Fatal(err)
	}
	two, err := manualFiles(newRoot(standard()))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range one {
		if !bytes.Equal(text, two[name]) {
			t.Errorf("%s differs from one time to the other", name)
		}
	}
	if len(one) != len(two) || one["completions/_warren"] == nil {
		t.Errorf("%d files, then %d", len(one), len(two))
	}
}
