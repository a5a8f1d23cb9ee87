package script

import (
	"cmp"
	"regexp"
	"strings"

	"warren/internal/safetext"
	"warren/mesh/identity"
)

// describe finds a description for a script that has no header.
func describe(lines []string) string {
	help, ofFunction := synopsis(lines)
	if ofFunction {
		return cmp.Or(firstComment(lines), help)
	}
	return cmp.Or(help, firstComment(lines))
}

// firstComment is the first line of the leading comments that says something.
func firstComment(lines []string) string {
	directive := regexp.MustCompile(`(?i)^(!|-\*-|requires\s+-|shellcheck |spdx-|copyright|vim:|\.[a-z]+$)`)
	marker := regexp.MustCompile(`(?i)^(#|::|@?rem(?:\s|$)|@echo off$|$)`)
	for _, line := range lines {
		line = strings.TrimSpace(line)
		at := marker.FindStringIndex(line)
		if at == nil {
			break
		}
		comment := line[at[1]:]
		if text := strings.Trim(comment, "#=-* \t"); text != "" && !directive.MatchString(strings.TrimSpace(comment)) && identity.ValidText(text, maxDescription) {
			return text
		}
	}
	return ""
}

// synopsis is the first paragraph of the first .SYNOPSIS in PowerShell's comment-based
// help (about_Comment_Based_Help). ofFunction tells that a function begins before it.
func synopsis(lines []string) (text string, ofFunction bool) {
	keyword := regexp.MustCompile(`(?i)^\.(synopsis|description|parameter|example|inputs|outputs|notes|link|component|role|functionality)\b:?`)
	var words []string
	inBlock := false
	begun := false
	for _, line := range lines {
		line = strings.TrimSpace(line)
		isComment := inBlock || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "<#")
		if !isComment {
			if begun {
				break
			}
			ofFunction = ofFunction || strings.HasPrefix(strings.ToLower(line), "function ")
			continue
		}
		line, opens := strings.CutPrefix(line, "<#")
		line, _, closes := strings.Cut(line, "#>")
		line = strings.TrimLeft(line, "# \t")
		inBlock = (inBlock || opens) && !closes
		word := keyword.FindString(line)
		endsParagraph := line == "" && len(words) > 0
		if begun && (word != "" || endsParagraph) {
			break
		}
		if begun = begun || strings.HasPrefix(strings.ToLower(word), ".synopsis"); begun {
			words = append(words, strings.Fields(line[len(word):])...)
			if closes {
				break
			}
		}
	}
	if text = strings.Join(words, " "); len(text) > maxDescription {
		text = safetext.Cut(text, maxDescription-len("...")) + "..."
	}
	if !identity.ValidText(text, maxDescription) {
		return "", false
	}
	return text, ofFunction
}
