package publish

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"warren/internal/testing/certtest"
)

const (
	publicName = "owner.help.example"
	day        = 24 * time.Hour
)

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	pair := certtest.New(t, "*.help.example", 60*day)
	issuer := certtest.New(t, "ca.example", 60*day).Certificate
	all := pair.Certificate + issuer + pair.Key
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(all)
	for name, text := range map[string]string{
		"plain":          all,
		"the key first":  pair.Key + pair.Certificate + issuer,
		"Notepad":        "\ufeff" + strings.ReplaceAll(all, "\n", "\r\n"),
		"PowerShell":     wide,
		"indented":       strings.ReplaceAll(all, "\n", " \n\t"),
		"joined by cat":  strings.ReplaceAll(all, "-\n-", "--"),
		"with a comment": "Bag Attributes\n  friendlyName: B\xfcro\n" + all,
	} {
		certificate, err := settings{Name: publicName, CertificateFile: writeFile(t, text)}.readFiles()
		if err != nil || len(certificate.Certificate) != 2 {
			t.Errorf("%s: not the whole chain: %v", name, err)
		}
	}
	for complaint, files := range map[string]certtest.Pair{
		"is empty":              {Key: pair.Key},
		"not in PEM form":       {Certificate: "\x30\x82\x01", Key: pair.Key},
		"holds no certificate":  {Certificate: pair.Key, Key: pair.Certificate},
		"holds no private key":  {Certificate: pair.Certificate, Key: issuer},
		"has a passphrase":      {Certificate: pair.Certificate, Key: strings.ReplaceAll(pair.Key, "PRIVATE", "ENCRYPTED PRIVATE")},
		"does not match":        {Certificate: issuer + pair.Certificate, Key: pair.Key},
		"cut off or damaged":    {Certificate: pair.Certificate + issuer[:200], Key: pair.Key},
		"at most 1 MiB":         {Certificate: pair.Certificate + strings.Repeat("\n", maxFileSize), Key: pair.Key},
		`is for "help.example"`: certtest.New(t, "help.example", day),
		"expired on":            certtest.New(t, publicName, -day),
		"not valid before":      certtest.New(t, publicName, certtest.Lifetime+day),
	} {
		_, err := settings{Name: publicName, CertificateFile: writeFile(t, files.Certificate), KeyFile: writeFile(t, files.Key)}.readFiles()
		if !strings.Contains(fmt.Sprint(err), complaint) {
			t.Errorf("got %v, want %q", err, complaint)
		}
	}
}

func TestOrdersAreDueInTimeAndWithinRateLimits(t *testing.T) {
	start := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	// failUntil counts the orders before an end, if all of them fail.
	failUntil := func(s *orderSchedule, current *tls.Certificate, end time.Time) (orders int) {
		for ; s.nextOrder.Before(end); orders++ {
			s.recordOrder(s.nextOrder, current, errors.New("refused"))
		}
		return orders
	}
	first := newOrderSchedule(nil)
	first.nextOrder = start
	if n := failUntil(first, nil, start.Add(time.Hour)); n != 4 {
		t.Errorf("%d orders in the first hour", n)
	}
	for life, age := range map[time.Duration]time.Duration{day: 16 * time.Hour, 45 * day: 24 * day, 90 * day: 60 * day} {
		current := &tls.Certificate{Leaf: &x509.Certificate{NotBefore: start, NotAfter: start.Add(life)}}
		first.recordOrder(start, current, nil)
		restarted := newOrderSchedule(current)
		if want := start.Add(age); !first.nextOrder.Equal(want) || !restarted.nextOrder.Equal(want) || first.lastErr != nil {
			t.Errorf("a life of %s is renewed at %s, and after a restart at %s", life, first.nextOrder, restarted.nextOrder)
		}
		if n := failUntil(restarted, current, current.Leaf.NotAfter); n < 10 || n > 130 {
			t.Errorf("a life of %s gets %d attempts", life, n)
		}
	}
}
