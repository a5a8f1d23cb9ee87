package job

import (
	"bytes"
	"path"
	"strings"

	jobv1 "warren/api/warren/job/v1"
)

// Language is the language that a script is written in.
type Language int

// The languages that machines tell apart.
const (
	UnnamedLanguage Language = iota // sh on Linux
	UnixScript                      // has a Unix interpreter
	PowerShell                      // in any version
	Pwsh                            // PowerShell 7
	Batch
)

// LanguageOf detects a script's language from its first line, or else from its file name.
func LanguageOf(s *jobv1.Script) Language {
	text := ScriptText(s.GetText())
	line, _, _ := bytes.Cut(text, []byte("\n"))
	firstLine := strings.ToLower(strings.TrimSpace(string(line)))

	if command, hasShebang := strings.CutPrefix(firstLine, "#!"); hasShebang && command != "" {
		// Find the interpreter, which may follow "env" or "env -S". The line is in lower case.
		for word := range strings.FieldsSeq(command) {
			switch strings.TrimSuffix(path.Base(word), ".exe") {
			case "env", "-s":
				continue
			case "powershell":
				return PowerShell
			case "pwsh":
				return Pwsh
			case "cmd":
				return Batch
			}
			break
		}
		return UnixScript
	}

	// A script that was typed in is named after its first line, such as "rm old.bat". That is no
	// file name, so its extension does not count.
	if !bytes.HasPrefix(bytes.TrimSpace(text), []byte(s.GetName())) {
		switch strings.ToLower(path.Ext(s.GetName())) {
		case ".ps1":
			return PowerShell
		case ".cmd", ".bat":
			return Batch
		case ".sh":
			return UnixScript
		}
	}

	if strings.HasPrefix(firstLine, "@echo off") {
		return Batch
	}
	return UnnamedLanguage
}
