package script

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
)

const sample = `#!/bin/sh
# --- warren
# name: greet
# description: >
#   Grüßt
#   somebody.
# user: root
#
# parameters:
#   WHO: {required: yes}
#   MODE:
#     choices: [no, 010]
#     default: 010
#   NOTE:
#   TOKEN: {secret: true, required: true}
#   PIN: {secret: true}
# tests:
#   - parameters: {WHO: you, TOKEN: made-up}
#     args: [-v]
#     exit: 3
#     stdout: hello you
# ---
echo "hello $WHO"
`

func read(file string, content []byte) (*jobv1.LibraryScript, error) {
	text, err := Decode(content)
	if err != nil {
		return nil, err
	}
	return Parse(Extension(file), text)
}

func inUTF16(text string, order binary.AppendByteOrder) (out []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

func TestAHeaderIsReadHoweverItWasSaved(t *testing.T) {
	want := &jobv1.LibraryScript{
		Name: "greet", Description: "Grüßt somebody.", User: "root", Extension: ".sh", Text: sample, Declared: true, System: Linux,
		Parameters: []*jobv1.ScriptParameter{
			{Name: "WHO", Required: true},
			{Name: "MODE", Choices: []string{"no", "010"}, DefaultValue: "010"},
			{Name: "NOTE"},
			{Name: "TOKEN", Secret: true, Required: true},
			{Name: "PIN", Secret: true},
		},
		Tests: []*jobv1.ScriptTest{{Name: "test 1", Parameters: map[string]string{"WHO": "you", "TOKEN": "made-up"}, Args: []string{"-v"}, Exit: 3, Stdout: "hello you"}},
	}
	crlf := strings.ReplaceAll(sample, "\n", "\r\n")
	for how, file := range map[string][]byte{
		"plain": []byte(sample), "Notepad": []byte("\ufeff" + crlf), "CR": []byte(strings.ReplaceAll(sample, "\n", "\r")),
		"mixed":    []byte(strings.Replace(crlf, "\r\n", "\n", 3)),
		"UTF-16LE": inUTF16("\ufeff"+crlf, binary.LittleEndian), "UTF-16BE": inUTF16("\ufeff"+sample, binary.BigEndian),
	} {
		if got, err := read("Greet.SH", file); err != nil || !proto.Equal(got, want) {
			t.Errorf("%s: %v, %v", how, got, err)
		}
	}
	want.Text = strings.NewReplacer("#   ", "#\u00a0\u00a0\u00a0", ": ", ":\u00a0", "somebody", "some\u200dbody").Replace(sample)
	if got, err := read("greet.sh", []byte(want.GetText())); err != nil || !proto.Equal(got, want) {
		t.Errorf("no-break spaces and joiners: %v, %v", got, err)
	}
}

func TestASignedScriptWithoutAMarkKeepsItsHeader(t *testing.T) {
	signed := &jobv1.Script{Name: "greet.sh", Text: inUTF16(sample, binary.LittleEndian)}
	if s, err := HeaderOf(signed); err != nil || len(s.GetParameters()) == 0 {
		t.Errorf("the script declares %v: %v", s, err)
	}
}

func TestMistakesNameTheirLine(t *testing.T) {
	header := func(lines ...string) string {
		return "#!/bin/sh\n# --- warren\n# " + strings.Join(lines, "\n# ") + "\n# ---\ntrue\n"
	}
	for text, want := range map[string]string{
		" \n":                           "is empty",
		"\x7fELF\x00\x00\x00":           "not UTF-8 text",
		"t\x00r\x00u\x00e\x00":          "save the file as UTF-8",
		"true\necho caf\xe9\n":          "line 2 is not UTF-8",
		"true\nrm x\r# harmless\n":      "line 2 has the control character U+000D",
		"echo \u202e":                   "line 1 has the control character U+202E",
		"\n#!/bin/bash\n":               "at the very beginning",
		strings.Repeat("x", MaxText+1):  "at most 240 KiB",
		"# --- warren\n# user: x\ntrue": "line 1: the header has no end",

		header("descripton: x"):                                      `line 3: unknown key "descripton"`,
		header("user: a", "description: Note: this"):                 "line 4: mapping values",
		header("user: a", "user: b"):                                 `line 4: "user" is there twice`,
		header("name: My Script"):                                    "line 3: a name has",
		header("user: &a x", "description: *a"):                      "line 3: expected text",
		header("  user: a", "description: b"):                        "one YAML mapping",
		header(`description: "\e[2J"`):                               "printable text",
		header("parameters: [A]"):                                    "line 3: expected lines of the form",
		header("parameters:", "  a-b:"):                              "line 4: \"a-b\" is not the name of a variable",
		header("parameters:", "  WARREN_JOB:"):                       "warren's own",
		header("parameters:", "  A: {required: maybe}"):              "true or false",
		header("parameters:", "  A: {secret: true, default: x}"):     "neither a default nor choices",
		header("parameters:", "  A: {required: true, default: x}"):   "required and has a default",
		header("parameters:", "  A: {choices: [a], default: b}"):     "not among its choices",
		header("tests:", "  - exit: 256"):                            "line 4: an exit code",
		header("tests:", "  - parameters: {A: b}"):                   `line 4: the script has no parameter "A"`,
		header("tests: [{}]", "parameters: {A: {required: true}}"):   "line 3: the parameter A is required",
		header("description: " + strings.Repeat("x", maxHeader)):     "at most 16 KiB",
		header("tests: [" + strings.Repeat("{},", maxTests+1) + "]"): "at most 20 tests",
	} {
		if _, err := read("a.sh", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: %v, want %q", text, err, want)
		}
	}
}

func TestAFileWithoutAHeader(t *testing.T) {
	s, err := read("a.ps1", []byte("#Requires -Version 5\n####\n# Lists printers.\nGet-Printer\n"))
	if err != nil || s.GetDescription() != "Lists printers." || s.GetDeclared() {
		t.Fatal(s, err)
	}
	s.Name, s.Version = "printers", 3
	work, err := Bind(s, map[string]string{"ANY": "x"}, []string{"KEY"}, nil)
	if err != nil || work.GetScript().GetName() != "printers@3.ps1" || work.GetParameters()["ANY"] != "x" || len(work.GetSecrets()) != 1 {
		t.Error(work, err)
	}
	if s, err := read("a.CMD", []byte("@echo off\r\n")); err != nil || s.GetExtension() != ".cmd" {
		t.Error(s, err)
	}
	if _, err := read("a.py", []byte("print(1)\n")); err == nil {
		t.Error("Python would be run by sh")
	}
}

func TestNameOf(t *testing.T) {
	for file, want := range map[string]string{"Clear_Cache (2).PS1": "clear-cache-2", "tidy": "tidy", "php-8.2": "php-8-2", "größe.sh": "", "": "", "_.sh": ""} {
		if got := NameOf(file); got != want {
			t.Errorf("%q: %q, want %q", file, got, want)
		}
	}
}

func TestBind(t *testing.T) {
	type values = map[string]string
	s, _ := Parse(".sh", sample)
	work, err := Bind(s, values{"WHO": "you"}, nil, nil)
	if err != nil || !maps.Equal(work.GetParameters(), values{"WHO": "you", "MODE": "010", "NOTE": "", "PIN": ""}) || !slices.Equal(work.GetSecrets(), []string{"TOKEN"}) {
		t.Error(work, err)
	}
	work, err = Bind(s, values{"WHO": "you"}, []string{"TOKEN", "PIN"}, nil)
	if _, open := work.GetParameters()["PIN"]; err != nil || open || !slices.Equal(work.GetSecrets(), []string{"PIN", "TOKEN"}) {
		t.Error(work, err)
	}
	for want, given := range map[string]values{
		"WHO is required":        {"WHO": ""},
		"one of no, 010":         {"WHO": "you", "MODE": "8"},
		"MODE is empty":          {"WHO": "you", "MODE": ""},
		`no parameter "who": it`: {"who": "you"},
		"TOKEN is a secret":      {"WHO": "you", "TOKEN": "sesame"},
	} {
		if _, err := Bind(s, given, nil, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%v: %v, want %q", given, err, want)
		}
	}
	if _, err := Bind(s, values{"WHO": "you"}, []string{"MODE"}, nil); err == nil {
		t.Error("a secret got past the choices")
	}
}

func TestJudge(t *testing.T) {
	test := &jobv1.ScriptTest{Exit: 3, Stdout: "a\nb", Stderr: "c"}
	for want, r := range map[string]*jobv1.Result{
		"":                             {Exit: new(int32(3)), Stdout: []byte("a\r\nb\r\n"), Stderr: []byte("c")},
		"timed out":                    {Reason: "timed out"},
		"the exit code is 0, not 3":    {Exit: new(int32(0))},
		`standard output lacks "a\nb"`: {Exit: new(int32(3))},
		`standard error lacks "c"`:     {Exit: new(int32(3)), Stdout: []byte("a\nb c")},
	} {
		if got := FailureReason(test, r); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestOnlyTheDryRunOfAStarterChangesNothing(t *testing.T) {
	if len(Starters()) != 10 {
		t.Fatal(Starters())
	}
	for _, s := range Starters() {
		if s.GetDescription() == "" || len(s.GetTests()) == 0 {
			t.Fatalf("a starter script cannot be read, or lacks a description or tests: %v", s)
		}
		for _, test := range s.GetTests() {
			work, _, _ := BindTest(s, test)
			if ChangesMachine(work) {
				t.Errorf("%s: the test %q is no dry run", s.GetName(), test.GetName())
			}
			work.Secrets = []string{"DRY_RUN"}
			if !ChangesMachine(work) {
				t.Errorf("%s: a secret can replace DRY_RUN", s.GetName())
			}
		}
		copied := &jobv1.Script{Name: "mine", Text: []byte(strings.ReplaceAll(s.GetText(), "\n", "\r\n"))}
		if !ChangesMachine(&jobv1.Work{What: &jobv1.Work_Script{Script: copied}}) {
			t.Errorf("%s is not known under another name", s.GetName())
		}
	}
}

func TestAScriptSaysWhichSystemItIsFor(t *testing.T) {
	for _, c := range [][3]string{
		{"a", "uptime", Linux},
		{"a.py", "#!/usr/bin/env python3", Linux},
		{"a.ps1", "Get-Date", Windows},
		{"a.bat", "dir", Windows},
		{"a", "#!cmd\ndir", Windows},
		{"a.ps1", "#!/usr/bin/env pwsh", ""},
	} {
		if s, err := read(c[0], []byte(c[1])); err != nil || s.GetSystem() != c[2] {
			t.Errorf("%q: got %q, %v", c, s.GetSystem(), err)
		}
	}
}

func TestEachStarterHasItsCounterpart(t *testing.T) {
	for _, s := range Starters() {
		work, _, _ := BindTest(s, s.GetTests()[0])
		other := map[string]string{Linux: Windows, Windows: Linux}[s.GetSystem()]
		if Counterpart(work, s.GetSystem()) != "" || Starter(Counterpart(work, other)).GetSystem() != other || other == "" {
			t.Errorf("%s, for %q, has the counterpart %q", s.GetName(), s.GetSystem(), Counterpart(work, other))
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("a.sh", []byte(sample))
	f.Add("a.ps1", inUTF16("\ufeff# --- warren\r\n# tests: [{}]\r\n# ---\r\n", binary.LittleEndian))
	f.Add("a", []byte("# --- warren\n# parameters: &a {A: *a, ? [b]: !!binary x}\n# ...\n# ---"))
	f.Fuzz(func(t *testing.T, file string, content []byte) {
		NameOf(file)
		s, err := read(file, content)
		if err != nil {
			return
		}
		if _, err := proto.Marshal(s); err != nil {
			t.Fatal(err)
		}
		if again, err := read(file, []byte(s.GetText())); err != nil || !proto.Equal(again, s) {
			t.Fatalf("%v is read again as %v, %v", s, again, err)
		}
		for _, test := range s.GetTests() {
			if _, _, err := BindTest(s, test); err != nil {
				t.Fatal(err)
			}
		}
	})
}
