package script

import (
	"strings"
	"testing"
)

func TestDescriptionsOfWindowsScripts(t *testing.T) {
	const help = "<#\n.SYNOPSIS\n    Clears the\n    print queue.\n\n    More.\n.DESCRIPTION\n    At length.\n#>\n"
	const want = "Clears the print queue."
	for text, want := range map[string]string{
		help + "param($Name)":                                                 want,
		"#Requires -Version 5\n# By Ann\n" + help:                             want,
		"<#PSScriptInfo\n.VERSION 1\n#>\nparam()\n" + help:                    want,
		"# .Synopsis\n# Clears the print queue.\n# .NOTES\n# None.\nGet-Date": want,
		"<# .SYNOPSIS Clears the print queue. #>\n# Other.\nGet-Date":         want,
		"<#\n  .synopsis\n\n  Clears the\n  print queue.#>\nGet-Date":         want,
		"function Clear-Queue {\n" + help + "}":                               want,
		"# Tidies up.\nfunction Clear-Queue {\n" + help + "}":                 "Tidies up.",
		"# --- warren\n# user: root\n# ---\n" + help:                          want,
		"# --- warren\n# description: Own.\n# ---\n" + help:                   "Own.",
		"<#\n.SYNOPSIS\n.DESCRIPTION\nAt length.\n#>\nGet-Date":               "",
		"$text = '\n.SYNOPSIS\nNo comment.\n'":                                "",
		"<#\n.SYNOPSIS\n" + strings.Repeat("ä", 300) + "\n#>":                 strings.Repeat("ä", 248) + "...",
		"@echo off\nREM Clears the print queue.\nnet stop spooler":            want,
		":: Clears the print queue.\nnet stop spooler":                        want,
		"Remove-Item x\n# Later.":                                             "",
	} {
		if s, err := Parse(".ps1", text); err != nil || s.GetDescription() != want {
			t.Errorf("%q: %q, %v; want %q", text, s.GetDescription(), err, want)
		}
	}
}

func TestANearMissOfTheHeaderGetsAWarning(t *testing.T) {
	for line, warns := range map[string]bool{
		"# -- warren": true, "#\u2014 Warren \u2014": true, "## --- warren": true, "# --- warren:": true, "REM --- warren": true,
		"# --- warren": false, "# warren": false, "# - warren restarts it": false,
	} {
		s, err := Parse(".sh", "#!/bin/sh\n"+line+"\n# user: root\n# ---\n")
		if err != nil || strings.HasPrefix(s.GetWarning(), "line 2 begins no header") != warns {
			t.Errorf("%q: %q, %v", line, s.GetWarning(), err)
		}
	}
}

func TestDecomposedAccentsDoNotMakeANameTooLong(t *testing.T) {
	s, err := Parse(".sh", "# --- warren\n# tests:\n#   - name: "+strings.Repeat("e\u0301", 32)+"\n# ---\n")
	if err != nil || s.GetTests()[0].GetName() != strings.Repeat("\u00e9", 32) {
		t.Errorf("%v, %v", s, err)
	}
}
