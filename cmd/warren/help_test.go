package main

import (
	"bytes"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func helpText(t *testing.T, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := run(args, streams{out: &out, err: io.Discard}); code != 0 {
		t.Fatalf("%v: exit code %d", args, code)
	}
	return out.String()
}

func TestTheFirstHelpFitsAScreen(t *testing.T) {
	t.Parallel()
	text := helpText(t, "--help")
	if lines := strings.Count(text, "\n"); lines > 60 {
		t.Errorf("%d lines", lines)
	}
	if commands := len(regexp.MustCompile(`(?m)^  [a-z-]+ +[A-Z]`).FindAllString(text, -1)); commands < 25 || commands > 30 {
		t.Errorf("%d verbs", commands)
	}
}

func TestEveryVerbIsInTheHelpOfAllAndOfItsGroup(t *testing.T) {
	t.Parallel()
	all := helpText(t, "help", "all")
	groups := map[string]string{}
	for _, g := range allCommands(&app{}) {
		groups[g.title] = helpText(t, "help", g.topic)
	}
	for _, command := range newRoot(standard()).Commands() {
		line := "\n  " + command.Name() + " "
		if !command.Hidden && (!strings.Contains(all, line) || !strings.Contains(groups[command.GroupID], line)) {
			t.Errorf("%s is missing from help all, or from its group %q", command.Name(), command.GroupID)
		}
	}
}

func TestTheGroupsAreThoseOfTheConsole(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("../../web/app/src/pages/table.ts")
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, title := range regexp.MustCompile(`title: \{ en: "([^"]+)"`).FindAllStringSubmatch(string(table), -1) {
		want = append(want, title[1])
	}
	want = append(want, "This machine")
	got := mapped(allCommands(&app{}), func(g commandGroup) string { return g.title })
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
