package script

import (
	"cmp"
	"regexp"
	"strings"

	"warren/internal/safetext"
	"warren/mesh/identity"
)

// guessDescription takes a description from the comments of a script that has no header.
func guessDescription(lines []string) string {
	synopsis, afterFunction := findSynopsis(lines)
	// The synopsis may describe only that function.
	if afterFunction {
		return cmp.Or(firstComment(lines), synopsis)
	}
	return cmp.Or(synopsis, firstComment(lines))
}

// firstComment returns the first line of the script's leading comments that is neither blank, a
// decoration nor a directive. It returns "" if there is none.
func firstComment(lines []string) string {
	directive := regexp.MustCompile(`(?i)^(!|-\*-|requires\s+-|shellcheck |spdx-|copyright|vim:|\.[a-z]+$)`)
	commentMarker := regexp.MustCompile(`(?i)^(#|::|@?rem(?:\s|$)|@echo off$|$)`)

	for _, line := range lines {
		line = strings.TrimSpace(line)
		match := commentMarker.FindStringIndex(line)
		if match == nil {
			break
		}

		comment := line[match[1]:]
		if text := strings.Trim(comment, "#=-* \t"); text != "" && !directive.MatchString(strings.TrimSpace(comment)) && identity.ValidText(text, maxDescription) {
			return text
		}
	}
	return ""
}

// findSynopsis returns the first paragraph of the first .SYNOPSIS in PowerShell's comment-based
// help (about_Comment_Based_Help), or "". afterFunction is true if a function begins before the
// synopsis.
func findSynopsis(lines []string) (text string, afterFunction bool) {
	keywordPattern := regexp.MustCompile(`(?i)^\.(synopsis|description|parameter|example|inputs|outputs|notes|link|component|role|functionality)\b:?`)
	var words []string
	inBlockComment := false
	inSynopsis := false

	for _, line := range lines {
		line = strings.TrimSpace(line)
		isComment := inBlockComment || strings.HasPrefix(line, "#") || strings.HasPrefix(line, "<#")
		if !isComment {
			if inSynopsis {
				break
			}
			afterFunction = afterFunction || strings.HasPrefix(strings.ToLower(line), "function ")
			continue
		}

		// Strip the comment markers.
		line, opens := strings.CutPrefix(line, "<#")
		line, _, closes := strings.Cut(line, "#>")
		line = strings.TrimLeft(line, "# \t")
		inBlockComment = (inBlockComment || opens) && !closes

		// Collect the words from .SYNOPSIS up to the next keyword, blank line or end of the
		// comment.
		keyword := keywordPattern.FindString(line)
		endsParagraph := line == "" && len(words) > 0
		if inSynopsis && (keyword != "" || endsParagraph) {
			break
		}
		if inSynopsis = inSynopsis || strings.HasPrefix(strings.ToLower(keyword), ".synopsis"); inSynopsis {
			words = append(words, strings.Fields(line[len(keyword):])...)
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
	return text, afterFunction
}
