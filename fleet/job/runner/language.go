package runner

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/internal/textfile"
)

// A script's arguments, and for PowerShell its path, are in these variables, so that no
// command line has them as text.
const (
	scriptVariable   = "WARREN_SCRIPT"
	argumentVariable = "WARREN_ARG"
)

// powerShellWrapper has PowerShell write UTF-8, which it cannot be told to with -File,
// and gives the exit code that -File would.
const powerShellWrapper = `$ProgressPreference = 'SilentlyContinue'; ` +
	`try { [Console]::OutputEncoding = $OutputEncoding = New-Object Text.UTF8Encoding $false } catch { $Error.Clear() }; ` +
	`& $env:` + scriptVariable + `%s; ` +
	`if ($?) { exit 0 }; if ($LASTEXITCODE) { exit $LASTEXITCODE }; exit 1`

// powerShellCall gives PowerShell's arguments for a script, and the variables that they
// refer to. Only the names of parameters, such as -Force, are in the text.
func powerShellCall(script string, args []string) ([]string, map[string]string) {
	variables := map[string]string{scriptVariable: script}
	var words strings.Builder
	for i, arg := range args {
		switch name, dashed := strings.CutPrefix(arg, "-"); {
		case arg == "": // Windows has no empty variables
			words.WriteString(" ''")
		case dashed && name != "" && name[0] > '9' && onlyOf(name, "_"):
			words.WriteString(" " + arg)
		default:
			variable := fmt.Sprint(argumentVariable, i+1)
			variables[variable] = arg
			words.WriteString(" $env:" + variable)
		}
	}
	return []string{"-NoLogo", "-NoProfile", "-NonInteractive", "-ExecutionPolicy", "Bypass", "-Command", fmt.Sprintf(powerShellWrapper, &words)}, variables
}

// onlyOf tells whether s has only ASCII letters, digits and others.
func onlyOf(s, others string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && !strings.ContainsRune(others, r)
	})
}

// powerShellText has a byte-order mark, without which Windows PowerShell takes a file
// for ANSI. Line ends stay, for the sake of signatures.
func powerShellText(text []byte, fromANSI func([]byte) []byte) []byte {
	if text = textfile.WithoutMark(text); !utf8.Valid(text) {
		text = fromANSI(text)
	}
	return append([]byte("\ufeff"), text...)
}

// batchName keeps .bat, in which some commands leave ERRORLEVEL as it is.
func batchName(s *jobv1.Script) string {
	if strings.EqualFold(path.Ext(s.GetName()), ".bat") {
		return "script.bat"
	}
	return "script.cmd"
}

// batchText is UTF-8 without a mark, which cmd would take for a command, and with CRLF,
// without which it misses labels.
func batchText(text []byte, fromANSI func([]byte) []byte) []byte {
	if text = textfile.Plain(text); !utf8.Valid(text) {
		text = fromANSI(text)
	}
	if bytes.HasPrefix(text, []byte("#!")) {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\n"), []byte("\r\n"))
}

// batchCall gives a line for cmd that runs a script in UTF-8 and then the file with
// batchExit, and the variables that it refers to. cmd expands them before it looks for
// quotes, and only once.
func batchCall(chcp, script, exit string, args []string) (line string, variables map[string]string, _ error) {
	variables = map[string]string{}
	line = `"` + chcp + `" 65001 >nul & "` + script + `"`
	for i, arg := range args {
		if strings.ContainsAny(arg, "\"\r\n") {
			return "", nil, &Refusal{Reason: "cmd cannot take an argument with a double quote or a line break", Hint: "--param NAME=VALUE"}
		}
		word := ""
		if arg != "" {
			variable := fmt.Sprint(argumentVariable, i+1)
			variables[variable], word = arg, "%"+variable+"%"
		}
		if arg == "" || !onlyOf(arg, `._-+:/\`) {
			word = `"` + word + `"`
		}
		line += " " + word
	}
	return line + ` & "` + exit + `"`, variables, nil
}
