package invite

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file undoes the changes that mail programs, chats and link scanners make to an invite link.
// Guessing is safe, because the link's checksum shows whether a guess is right. A link is a URL
// whose fragment is marker ("w1.") followed by base64url.

// ParseLink finds a result of Link.String in a text as people copy it: in brackets or quotes, with
// a full stop after it, wrapped, quoted-printable, percent-encoded, with invisible characters, or
// inside the address of a link scanner. It fails with ErrNotLink, ErrAltered or ErrRewritten.
func ParseLink(s string) (Link, error) {
	if len(s) > maxLink {
		return Link{}, fmt.Errorf("%w: %d characters are too many", ErrNotLink, len(s))
	}

	var altered error
	for _, candidate := range candidateTexts(s) {
		l, err := findLink(candidate)
		if err == nil {
			return l, nil
		}
		if altered == nil && errors.Is(err, ErrAltered) {
			altered = err
		}
	}

	switch lower := strings.ToLower(s); {
	case hasScannerHost(lower):
		return Link{}, ErrRewritten
	case altered != nil:
		return Link{}, altered
	case strings.HasPrefix(lower, scheme), strings.HasPrefix(lower, "https://") && strings.Contains(s, pagePath):
		return Link{}, fmt.Errorf("%w: it does not go on with %q after the '#'", ErrAltered, marker)
	}
	return Link{}, ErrNotLink
}

// hasScannerHost reports whether a lower-case text points to a service that scans the links in
// mails.
func hasScannerHost(lower string) bool {
	return slices.ContainsFunc([]string{
		"safelinks.protection.outlook.com/", "urldefense.com/", "urldefense.proofpoint.com/", ".mimecast.com/",
		"linkprotect.cudasvc.com/", ".protection.sophos.com/", "clicktime.symantec.com/", "secure-web.cisco.com/",
		".fireeye.com/", ".trendmicro.com", ".hornetsecurity.com/", "url.emailprotection.link/",
	}, func(host string) bool { return strings.Contains(lower, host) })
}

// candidateTexts returns s and the texts from which it may have been encoded, the likeliest first.
func candidateTexts(s string) []string {
	out := []string{s}
	add := func(text string) {
		if !slices.Contains(out, text) {
			out = append(out, text)
		}
	}

	unwrapped := strings.NewReplacer("=\r\n", "", "=\n", "", "= ", "").Replace(s)
	add(unescapeHex(unwrapped, '=')) // quoted-printable, RFC 2045, 6.7
	stripped, _ := stripFiller(s)    // a line may have ended within an escape
	add(stripped)

	for _, text := range slices.Clone(out) {
		for range 3 { // one service's address inside another's
			text = unescapeHex(text, '%')
			add(text)
		}
	}

	for _, text := range slices.Clone(out) {
		add(unescapeHex(text, '-')) // Proofpoint URL Defense v2: %23 is -23
		before, _, _ := strings.Cut(text, "__;")
		add(before) // v3 appends the characters that it replaced to the address
	}
	return out
}

// unescapeHex replaces each lead that is followed by two hexadecimal digits with the byte that they
// encode.
func unescapeHex(s string, lead byte) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == lead && i+2 < len(s) {
			if c, err := strconv.ParseUint(s[i+1:i+3], 16, 8); err == nil {
				b.WriteByte(byte(c))
				i += 2
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

// findLink returns the first complete link in text.
func findLink(text string) (Link, error) {
	text, gaps := stripFiller(text)
	firstErr := ErrNotLink
	for at := 0; ; at += len(marker) {
		next := strings.Index(text[at:], marker)
		if next < 0 {
			break
		}
		at += next

		l, err := readLeadingLink(text[at+len(marker):], gaps[at+len(marker):])
		if err == nil {
			return l, nil
		}
		if errors.Is(firstErr, ErrNotLink) {
			firstErr = err
		}
	}
	return Link{}, firstErr
}

// stripFiller removes the characters that wrap or quote text or are invisible, and turns
// typographic dashes back into hyphens. gaps[i] is true if something was removed before byte i of
// text.
func stripFiller(s string) (text string, gaps []bool) {
	var b strings.Builder
	gap := false
	put := func(s string) {
		b.WriteString(s)
		for len(gaps) < b.Len() {
			gaps = append(gaps, gap)
			gap = false
		}
	}

	for _, r := range s {
		isInvisible := unicode.IsSpace(r) || unicode.IsControl(r) || unicode.Is(unicode.Cf, r)
		switch {
		case strings.ContainsRune("=>|+", r) || isInvisible:
			gap = true
		case r == '\u2010' || r == '\u2011' || r == '\u2212':
			put("-")
		case r == '\u2013' || r == '\u2014':
			put("--")
		case r >= utf8.RuneSelf:
			put("?") // never part of a link
		default:
			put(string(r))
		}
	}
	return b.String(), gaps
}

// readLeadingLink reads the link that text begins with. The link's content determines its length.
// Other words may follow, but only after a gap.
func readLeadingLink(text string, gaps []bool) (Link, error) {
	end := strings.IndexFunc(text, func(r rune) bool { return !strings.ContainsRune(alphabet, r) })
	if end < 0 {
		end = len(text)
	}
	usable := min(end, base64.RawURLEncoding.EncodedLen(maxBody))
	if usable%4 == 1 { // no base64 text has such a length
		usable--
	}

	body, err := base64.RawURLEncoding.DecodeString(text[:usable])
	if err != nil {
		return Link{}, fmt.Errorf("%w: it is no longer base64url", ErrAltered)
	}
	l, size, err := decodeLink(body)
	if err != nil {
		return Link{}, err
	}

	encoded := base64.RawURLEncoding.EncodeToString(body[:size])
	runsOn := end > len(encoded) && !gaps[len(encoded)]
	if !strings.HasPrefix(text, encoded) || runsOn {
		return Link{}, fmt.Errorf("%w: it goes on after its end", ErrAltered)
	}
	return l, nil
}
