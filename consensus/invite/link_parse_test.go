package invite_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/consensus/invite"
	"warren/internal/testing/waittest"
)

// copying is what happens to a link between two people. Each gives back a text
// in which the link still is.
type copying struct {
	name string
	do   func(r *rand.Rand, s string) string
}

func copyings() []copying {
	around := func(name, before, after string) copying {
		return copying{name, func(_ *rand.Rand, s string) string { return before + s + after }}
	}
	wrapped := func(name, with string, columns func(*rand.Rand) int) copying {
		return copying{name, func(r *rand.Rand, s string) string {
			var b strings.Builder
			n := columns(r)
			for i, c := range []rune(s) {
				if i > 0 && i%n == 0 {
					b.WriteString(with)
				}
				b.WriteRune(c)
			}
			return b.String()
		}}
	}
	anywhere := func(r *rand.Rand) int { return 20 + r.IntN(80) }
	return []copying{
		around("angle brackets", "<", ">"),
		around("a full stop", "", "."),
		around("a sentence", "Please join by (", "). Thanks, Anna"),
		around("a signature", "", "\n\nKind regards\nAnna"),
		around("typographic quotes", "“", "”"),
		around("a label", "w1.example.org invites you: ", ""),
		wrapped("lines", "\n", anywhere),
		wrapped("lines of a reply", "\r\n> ", anywhere),
		wrapped("lines that became blanks", " ", anywhere),
		wrapped("soft line breaks", "=\r\n", func(*rand.Rand) int { return 75 }),
		wrapped("zero-width spaces", "\u200b", anywhere),
		wrapped("soft hyphens", "\u00ad", anywhere),
		wrapped("a byte-order mark", "\ufeff", anywhere),
		{"typographic hyphens", func(_ *rand.Rand, s string) string { return strings.ReplaceAll(s, "-", "\u2011") }},
		{"dashes", func(_ *rand.Rand, s string) string { return strings.ReplaceAll(s, "--", "\u2014") }},
		{"percent-encoding", func(_ *rand.Rand, s string) string { return url.QueryEscape(s) }},
	}
}

// scanners put the address they were given inside their own.
func scanners() []copying {
	return []copying{
		{"Safe Links", func(_ *rand.Rand, s string) string {
			return "https://eur01.safelinks.protection.outlook.com/?url=" + url.QueryEscape(s) + "&data=05%7C02%7C&sdata=w1.x%3D&reserved=0"
		}},
		{"URL Defense v2", func(_ *rand.Rand, s string) string {
			s = strings.NewReplacer("-", "-2D", "_", "-5F", "#", "-23", ":", "-3A", "/", "_").Replace(s)
			return "https://urldefense.proofpoint.com/v2/url?u=" + s + "&d=DwMFaQ&c=euGZstcaTDllvimEN8b7jXrwqOf"
		}},
		{"URL Defense v3", func(_ *rand.Rand, s string) string {
			return "https://urldefense.com/v3/__" + strings.ReplaceAll(s, "#", "*") + "__;Iw!!OepYZ6Q!abc-w1.def$"
		}},
		{"one in another", func(_ *rand.Rand, s string) string {
			inner := "https://linkprotect.cudasvc.com/url?a=" + url.QueryEscape(s) + "&c=E,1,x"
			return "https://eur01.safelinks.protection.outlook.com/?url=" + url.QueryEscape(inner) + "&data=05"
		}},
	}
}

func anyLink(r *rand.Rand) (invite.Link, string) {
	var l invite.Link
	fill := func(b []byte) {
		for i := range b {
			b[i] = byte(r.Uint32())
		}
	}
	fill(l.Mesh[:])
	fill(l.ID[:])
	fill(l.Secret[:])
	for range r.IntN(invite.MaxEndpoints + 1) {
		e := invite.Endpoint{Address: fmt.Sprintf("hq-%d.example.org:%d", r.IntN(100), 1+r.IntN(65000))}
		fill(e.Node[:])
		l.Controllers = append(l.Controllers, e)
	}
	return l, []string{"", "hq.example.org:41820"}[r.IntN(2)]
}

// A link is found again after anything that mail, chat and people do to it, one
// after the other, and after a scanner has wrapped it.
func TestCopiedLinks(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range waittest.Rounds(8, 40) {
		l, public := anyLink(r)
		for _, first := range copyings() {
			for _, more := range append(copyings(), scanners()...) {
				text := more.do(r, l.String(public))
				if len(first.do(r, text)) > 4096 {
					continue
				}
				text = first.do(r, text)
				got, err := invite.ParseLink(text)
				if err != nil || !cmp.Equal(got, l) {
					t.Fatalf("%s, then %s: %v\n%s", more.name, first.name, err, text)
				}
			}
		}
	}
}

// What a scanner keeps to itself cannot be read, and is told from a link that
// was copied badly.
func TestRewrittenLinks(t *testing.T) {
	for _, s := range []string{
		"https://protect-eu.mimecast.com/s/AbCdC123?domain=hq.example.org",
		"https://eu-west-1.protection.sophos.com/?d=example.org&u=aHR0cHM6Ly9ocS5leGFtcGxlLm9yZy9q&i=NWY",
		"<https://eur01.safelinks.protection.outlook.com/?url=https%3A%2F%2Fhq.example.org%2Fj&data=05>",
	} {
		if _, err := invite.ParseLink(s); !errors.Is(err, invite.ErrRewritten) || !errors.Is(err, invite.ErrAltered) {
			t.Errorf("%s: %v", s, err)
		}
	}
}
