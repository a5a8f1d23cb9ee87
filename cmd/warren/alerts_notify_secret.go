package main

import (
	"bytes"
	"regexp"
	"slices"
	"unicode"

	"warren/node/fault"
)

// readSecretLine reads a file that holds a secret of one line, and may have blank lines around it.
func (a *app) readSecretLine(file, what string) ([]byte, error) {
	text, err := a.readSecret(file)
	if err != nil {
		return nil, err
	}
	return soleLine(text, file, what)
}

func soleLine(text []byte, file, what string) ([]byte, error) {
	var lines [][]byte
	for line := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		if len(bytes.TrimFunc(line, isInvisible)) > 0 {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 {
		return nil, fault.New(fault.Invalid, "the secret file %s has %d lines of text, but needs one", file, len(lines)).Try("a file with only %s", what)
	}
	return lines[0], nil
}

// isInvisible covers the zero-width characters that come along when text is copied from a web page.
func isInvisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// quotedURL matches a URL, and the quotes that cmd.exe's echo or a mail program puts around it.
var quotedURL = regexp.MustCompile(`^(?:["'<“„](` + anyURL + `)["'>”“]|(` + anyURL + `))$`)

const anyURL = `[a-zA-Z][a-zA-Z0-9+.-]*://.+`

// readURL reads a receiver's URL from a file. Its errors quote nothing of the file.
func (a *app) readURL(file string) ([]byte, error) {
	text, err := a.readSettings(file) // not readSecret, which warns that spaces count
	if err != nil {
		return nil, err
	}
	line, err := soleLine(text, file, "the URL")
	if err != nil {
		return nil, err
	}

	var url []byte
	if found := quotedURL.FindSubmatch(bytes.TrimFunc(line, isInvisible)); found != nil {
		url = slices.Concat(found[1], found[2])
	}
	hasMoreWords := bytes.HasPrefix(bytes.ToLower(url), []byte("http")) && bytes.ContainsFunc(url, isInvisible)
	if url == nil || hasMoreWords { // the URL of a chat service may have spaces in its options
		return nil, fault.New(fault.Invalid, "the secret file %s holds no URL, or more than that", file).Try("a file with only the URL, which begins like https://")
	}
	return url, nil
}
