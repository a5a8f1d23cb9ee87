package runner

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/testing/needtest"
)

// fakeCodePage knows two letters of code page 850, and one of 1252.
func fakeCodePage(b []byte) []byte {
	return []byte(strings.NewReplacer("\x81", "ü", "\xe1", "ß", "\xfc", "ü").Replace(string(b)))
}

func TestBatchFilesBecomeUTF8WithCRLF(t *testing.T) {
	for _, text := range []string{"\ufeffü\r\n", "\xfc\n", "\xff\xfe\xfc\x00\r\x00\n\x00", "#!cmd\nü\n"} {
		if got := batchText([]byte(text), fakeCodePage); string(got) != "ü\r\n" {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestArgumentsOfABatchFileAreNotInItsLine(t *testing.T) {
	line, variables, err := batchCall("chcp", batchName(&jobv1.Script{Name: "A.BAT"}), "end", []string{"/f", "", "%PATH% & ^"})
	const want = `"chcp" 65001 >nul & "script.bat" %WARREN_ARG1% "" "%WARREN_ARG3%" & "end"`
	if err != nil || line != want || variables["WARREN_ARG3"] != "%PATH% & ^" {
		t.Errorf("got %s, %q, %v", line, variables, err)
	}
}

func TestOutputBecomesUTF8HoweverItIsCut(t *testing.T) {
	const text, want = "gr\x81n\r\ngrün ✓\r\nFu\xe1\nFu\xe1", "grün\r\ngrün ✓\r\nFuß\nFuß"
	for size := 1; size <= len(text); size++ {
		r := recoder{decode: fakeCodePage}
		var got []byte
		for rest := text; rest != ""; rest = rest[min(size, len(rest)):] {
			got = append(append(got, r.filter([]byte(rest[:min(size, len(rest))]))...), r.flushPartialLine()...)
		}
		if got = append(got, r.flush()...); string(got) != want {
			t.Errorf("in pieces of %d: %q", size, got)
		}
	}
	r := recoder{decode: fakeCodePage}
	if got := append(r.filter([]byte("\x1f\x8b\x00")), r.filter([]byte("\x81\n"))...); string(got) != "\x1f\x8b\x00\x81\n" {
		t.Errorf("an archive became %q", got)
	}
}

func TestThePowerShellWrapper(t *testing.T) {
	needtest.Programs(t, "pwsh")
	const hostile = `a 'b' "c" $(exit 9); ü`
	for _, c := range []struct {
		text, want string
		args       []string
	}{
		{text: "'gr\xfcn'\r\nexit 3\r\n", want: "3 grün\n"},
		{text: "\xff\xfe'\x00\x13\x27'\x00", want: "0 ✓\n"},
		{text: `param([switch]$Force, $Name, [int]$N) "$Force|$Name|$($N+1)|$($args.Count)"`, args: []string{"-N", "-5", "-Name", hostile, "-Force", ""}, want: "0 True|" + hostile + "|-4|1\n"},
		{text: `param([bool]$A, [switch]$B = $true, $C) "$A|$B|$C"`, args: []string{"-A:$true", "-B:$false", "-C", "-x;y:$true"}, want: "0 True|False|-x;y:$true\n"},
		{text: `param($A, $B) "$A|$B"`, args: []string{"-B:-f " + hostile}, want: "0 |-f " + hostile + "\n"},
		{text: "throw 'no'", want: "1 "},
		{text: "if (", want: "1 "},
		{text: "param([Parameter(Mandatory)]$Name) 'ran'", want: "1 "},
		{text: "No-SuchCommand; $global:LASTEXITCODE = 5; 'on'", want: "0 on\n"},
	} {
		path := filepath.Join(t.TempDir(), "a [b].ps1")
		if err := os.WriteFile(path, powerShellText([]byte(c.text), fakeCodePage), 0o600); err != nil {
			t.Fatal(err)
		}
		args, variables := powerShellCall(path, c.args)
		cmd := exec.CommandContext(t.Context(), "pwsh", args...)
		cmd.Env = mergeEnvironment(os.Environ(), variables)
		out, _ := cmd.Output()
		if got := fmt.Sprintf("%d %s", cmd.ProcessState.ExitCode(), bytes.ReplaceAll(out, []byte("\r"), nil)); got != c.want {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
	}
}
