package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readmeCommands returns the commands in a page's code blocks, without their comments, and those in its sentences.
func readmeCommands(page string) []string {
	var commands []string
	inSentence := regexp.MustCompile("`((?:sudo|warren|make) [^`]+)`")
	for i, part := range strings.Split(page, "```") {
		switch {
		case i%2 == 0:
			for _, match := range inSentence.FindAllStringSubmatch(part, -1) {
				commands = append(commands, match[1])
			}
		case !strings.Contains(part, "─"): // else the block is a drawing
			for _, line := range strings.Split(part, "\n")[1:] {
				command, _, _ := strings.Cut(" "+line, " #")
				commands = append(commands, strings.TrimSpace(command))
			}
		}
	}
	return slices.DeleteFunc(commands, func(command string) bool { return command == "" })
}

func TestTheStageInstalledHasEveryCommandOfTheReadme(t *testing.T) {
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile("../../test/systemd/readme.sh")
	if err != nil {
		t.Fatal(err)
	}

	commands := readmeCommands(string(page))
	var covered []string
	runOrExcused := regexp.MustCompile(`(?m)^(?:readme\w* \S+ '([^']+)'|not_run '([^']+)' '[^']+')`)
	for _, match := range runOrExcused.FindAllStringSubmatch(string(script), -1) {
		command := match[1] + match[2]
		covered = append(covered, command)
		if !slices.Contains(commands, command) {
			t.Errorf("the README no longer has %q; change test/systemd/readme.sh too", command)
		}
	}
	for _, command := range commands {
		if !slices.Contains(covered, command) {
			t.Errorf("the README has %q; run it in test/systemd/readme.sh, or give a reason there with not_run", command)
		}
	}
}
