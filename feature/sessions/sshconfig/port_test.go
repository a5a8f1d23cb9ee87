package sshconfig

import (
	"strings"
	"testing"
)

func TestPortIn(t *testing.T) {
	for line, want := range map[string]string{
		"-p|2222|web-1": "2222", "-vp2222|web-1": "2222", "web-1|-p|2222|id": "2222", "-l|-p|-p|2222|web-1": "2222",
		"-oPort 2222|-s|--|web-1|sftp": "2222", "-o|port=2222|-p|23|web-1": "2222", "--|ssh://anna@web-1:2222": "2222",
		"web-1|mkdir|-p|2222": "", "--|web-1|-p|2222": "", "web-1|--|-p|2222": "", "-J|hub:2222|-i|p|web-1": "", "-p": "",
	} {
		if got := findPortArg(strings.Split(line, "|")); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func FuzzPortIn(f *testing.F) {
	f.Add("-v|-oPort=22|ssh://a:1|-p")
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, "|")
		findPortArg(args)
		if got := findPortArg(append([]string{"web-1", "command"}, args...)); got != "" {
			t.Errorf("took %q from the command", got)
		}
	})
}
