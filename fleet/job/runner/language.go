package runner

import (
	"bytes"
	"fmt"
	"path"
	"strings"
	"unicode/utf8"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/textfile"
)

// On Windows, a script's arguments, and for PowerShell its path, are passed in these environment
// variables, so that no command line contains them as text.
const (
	scriptVariable   = "WARREN_SCRIPT"
	argumentVariable = "WARREN_ARG"
)

// powerShellWrapper is the command that runs a script. It makes PowerShell write UTF-8, which -File
// cannot do, and exits with the same code as -File would.
const powerShellWrapper = `$ProgressPreference = 'SilentlyContinue'; ` +
	`try { [Console]::OutputEncoding = $OutputEncoding = New-Object Text.UTF8Encoding $false } catch { $Error.Clear() }; ` +
	`& $env:` + scriptVariable + `%s; ` +
	`if ($?) { exit 0 }; if ($LASTEXITCODE) { exit $LASTEXITCODE }; exit 1`

// powerShellCall returns PowerShell's arguments for a script, and the variables that they refer to.
// Only the names of parameters, such as -Force, appear literally in the command, and with them a
// truth value as in -Force:$false, which -File understands too.
func powerShellCall(script string, args []string) ([]string, map[string]string) {
	variables := map[string]string{scriptVariable: script}
	var words strings.Builder
	for i, arg := range args {
		// An argument is the name of a parameter if it is a dash and an identifier. Its value after
		// a colon stays attached only if it is a truth value or begins with a dash. Any other
		// argument is passed whole, in a variable.
		name, dashed := strings.CutPrefix(arg, "-")
		before, value, _ := strings.Cut(name, ":")
		hasDashedValue := strings.HasPrefix(value, "-") // alone it would be taken for a name
		if hasDashedValue || value == "$true" || value == "$false" {
			name = before
		}
		variable := fmt.Sprint(argumentVariable, i+1)
		isIdentifier := name != "" && name[0] > '9' && isAlphanumericOr(name, "_")
		switch {
		case arg == "": // Windows has no empty variables
			words.WriteString(" ''")
		case dashed && isIdentifier && hasDashedValue:
			variables[variable] = value
			words.WriteString(" -" + name + ":$env:" + variable)
		case dashed && isIdentifier:
			words.WriteString(" " + arg)
		default:
			variables[variable] = arg
			words.WriteString(" $env:" + variable)
		}
	}

	return []string{"-NoLogo", "-NoProfile", "-NonInteractive", "-ExecutionPolicy", "Bypass", "-Command", fmt.Sprintf(powerShellWrapper, &words)}, variables
}

// isAlphanumericOr reports whether s has only ASCII letters, digits and the characters in others.
func isAlphanumericOr(s, others string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return !isASCIIAlphanumeric(r) && !strings.ContainsRune(others, r)
	})
}

func isASCIIAlphanumeric(r rune) bool {
	isDigit := '0' <= r && r <= '9'
	isLower := 'a' <= r && r <= 'z'
	isUpper := 'A' <= r && r <= 'Z'
	return isDigit || isLower || isUpper
}

// powerShellText returns a script as UTF-8 with a byte-order mark, without which Windows PowerShell
// reads a file as ANSI. Line endings are kept, so that a script's signature stays valid.
func powerShellText(text []byte, fromANSI func([]byte) []byte) []byte {
	if text = textfile.DecodeStored(text); !utf8.Valid(text) {
		text = fromANSI(text)
	}
	return append([]byte("\ufeff"), text...)
}

// batchName returns the file name for a batch script. It keeps the extension .bat, with which some
// commands leave ERRORLEVEL unchanged.
func batchName(s *jobv1.Script) string {
	if strings.EqualFold(path.Ext(s.GetName()), ".bat") {
		return "script.bat"
	}
	return "script.cmd"
}

// batchText returns a script as UTF-8 without a byte-order mark, which cmd would read as a command,
// and with CRLF line endings, without which cmd misses labels.
func batchText(text []byte, fromANSI func([]byte) []byte) []byte {
	if text = job.ScriptText(text); !utf8.Valid(text) {
		text = fromANSI(text)
	}
	if bytes.HasPrefix(text, []byte("#!")) {
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\n"), []byte("\r\n"))
}

// batchCall returns a command line for cmd, and the variables that it refers to. The line switches
// to UTF-8, runs the script, and then runs the file exit, which passes the exit code on. cmd
// expands the variables only once, before it looks for quotes.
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
			variables[variable] = arg
			word = "%" + variable + "%"
		}
		if arg == "" || !isAlphanumericOr(arg, `._-+:/\`) {
			word = `"` + word + `"`
		}
		line += " " + word
	}

	return line + ` & "` + exit + `"`, variables, nil
}
