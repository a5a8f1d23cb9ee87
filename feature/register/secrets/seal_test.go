package secrets

import (
	"bytes"
	"crypto/ed25519"
	"slices"
	"strings"
	"testing"

	"github.com/cloudflare/circl/group"
	"google.golang.org/protobuf/proto"

	continuityv1 "warren/api/warren/continuity/v1"
)

const password = "correct horse"

// holders seals a secret to anna, ben, cem and dora, and gives each one's opening.
func holders(t testing.TB, name string, needs int) (all []opener) {
	t.Helper()
	s, names := sealedSecret{&continuityv1.SealedSecret{}, name, "acme"}, []string{"anna", "ben", "cem", "dora"}
	var readers [][]byte
	for i := range names {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		all = append(all, opener{s, key, names, names, name})
		readers = append(readers, key[ed25519.SeedSize:])
	}
	if err := s.sealPassword(password, readers, needs); err != nil {
		t.Fatal(err)
	}
	return all
}

func passed(t testing.TB, from opener, to int) string {
	t.Helper()
	text, err := from.passShare(to)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestEnoughHoldersOpenAndFewerDoNot(t *testing.T) {
	for needs := 1; needs <= 4; needs++ {
		all := holders(t, "root", needs)
		for self, o := range all {
			var shares []string
			for n := 1; n <= len(all); n++ {
				got, _, err := o.openPassword(shares)
				if opened := err == nil && got == password; opened != (n >= needs) {
					t.Errorf("%s with %d of %d shares: %q, %v", o.readerNames[self], n, needs, got, err)
				}
				shares = append(shares, passed(t, all[(self+n)%len(all)], self))
			}
		}
	}
}

func TestOneShareIsNotTheKey(t *testing.T) {
	o := holders(t, "root", 2)[0]
	_, raw, _ := o.ownShare()
	share, ok := o.verifyShare(0, raw)
	aead, _ := newCipher(share.Value)
	if _, err := aead.Open(nil, nil, o.GetCiphertext(), nil); !ok || err == nil {
		t.Errorf("the share is valid: %v; it opens the secret alone: %v", ok, err == nil)
	}
}

func TestABadShareNamesItsHolder(t *testing.T) {
	all := holders(t, "root", 3)
	ben, cem := passed(t, all[1], 0), passed(t, all[2], 0)
	other, _ := group.Ristretto255.NewScalar().SetUint64(7).MarshalBinary()
	wrong, _ := all[1].shareText(1, 0, other)
	for want, text := range map[string]string{
		"the share of ben is wrong":                   wrong,
		"the share of dora is wrong":                  strings.Replace(ben, ":ben:", ":dora:", 1),
		"the share of cem is given twice":             passed(t, all[2], 0),
		"the share of ben is damaged":                 ben[:len(ben)-9],
		"the share of ben is damaged or incomplete":   "share:root:ben",
		`the share of ben was made for "dora"`:        passed(t, all[1], 3),
		"the share of ben is for another version":     passed(t, holders(t, "root", 3)[1], 0),
		`the share of ben is for the secret "router"`: passed(t, holders(t, "router", 3)[1], 0),
		"eve holds no share":                          strings.Replace(ben, ":ben:", ":eve:", 1),
		"not a share":                                 password,
	} {
		if _, _, err := all[0].openPassword([]string{cem, text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if got, _, err := all[0].openPassword([]string{cem, ben[:50] + "\r\n " + ben[50:]}); got != password {
		t.Errorf("a share with a line break: %v", err)
	}
}

func TestSharesDoNotOpenInAnotherDocument(t *testing.T) {
	for what, change := range map[string]func(*sealedSecret){
		"name":     func(s *sealedSecret) { s.name = "harmless" },
		"customer": func(s *sealedSecret) { s.customer = "globex" },
		"readers":  func(s *sealedSecret) { s.Readers = slices.Concat(s.GetReaders()[:3], [][]byte{make([]byte, 32)}) },
	} {
		o := holders(t, "root", 2)[0]
		change(&o.sealedSecret)
		if _, err := o.passShare(1); err == nil {
			t.Errorf("a share is passed on after a change of the %s", what)
		}
	}
}

func FuzzOpen(f *testing.F) {
	all := holders(f, "root", 2)
	body, _ := proto.Marshal(all[0].SealedSecret)
	f.Add(body, passed(f, all[1], 0))
	f.Fuzz(func(t *testing.T, body []byte, share string) {
		o := all[0]
		if o.SealedSecret = new(continuityv1.SealedSecret); proto.Unmarshal(body, o.SealedSecret) != nil || !o.isWellFormed() || len(o.GetReaders()) != len(o.readerNames) {
			return
		}
		if got, _, err := o.openPassword([]string{share}); err == nil && got != password {
			t.Errorf("opened to %q", got)
		}
	})
}
