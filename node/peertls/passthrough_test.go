package peertls_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/waittest"
	"warren/mesh/identity"
	"warren/node/peertls"
)

// largeHello returns a ClientHello of over 2 KB in records of a size.
func largeHello(t *testing.T, name string, recordSize int) (records []byte) {
	near, far := net.Pipe()
	defer far.Close()
	padding := slices.Repeat([]string{strings.Repeat("p", 250)}, 4)
	go func() {
		_ = tls.Client(near, &tls.Config{ServerName: name, NextProtos: padding}).HandshakeContext(t.Context())
	}()
	record := make([]byte, 16<<10)
	n, err := far.Read(record)
	if err != nil || n < 2048 {
		t.Fatalf("the ClientHello has %d bytes: %v", n, err)
	}
	for part := range slices.Chunk(record[5:n], recordSize) {
		records = slices.Concat(records, record[:3], []byte{byte(len(part) >> 8), byte(len(part))}, part)
	}
	return records
}

func TestAClientHelloInPiecesIsPassedOnWhole(t *testing.T) {
	t.Parallel()
	var g admission
	key := newKey(t)
	shown, err := identity.Certificate(key, "hq.example")
	if err != nil {
		t.Fatal(err)
	}
	d := run(t, peertls.Config{Key: key, Admit: g.admit, Anyone: &shown, PassDomain: "help.example", Log: slog.New(slog.DiscardHandler)}, peertls.Node)
	for _, recordSize := range []int{1, 100, 16 << 10} {
		browser, err := new(net.Dialer).DialContext(t.Context(), "tcp", d.address)
		if err != nil {
			t.Fatal(err)
		}
		sent := append(largeHello(t, "Anna.HELP.example", recordSize), "what follows"...)
		for segment := range slices.Chunk(sent, 37) {
			if _, err := browser.Write(segment); err != nil {
				t.Fatal(err)
			}
		}
		passed := waittest.Next(t, "the connection", d.Passed())
		got := make([]byte, len(sent))
		if _, err := io.ReadFull(passed, got); err != nil || !bytes.Equal(got, sent) || passed.ServerName != "anna.help.example" {
			t.Errorf("records of %d bytes: other bytes, or the name %q: %v", recordSize, passed.ServerName, err)
		}
		passed.Close()
		if answer, _ := io.ReadAll(browser); len(answer) > 0 {
			t.Errorf("the listener has answered %q", answer)
		}
		browser.Close()
	}

	for _, name := range []string{"", "hq.example", "help.example", "selfhelp.example"} {
		dialer := tls.Dialer{Config: &tls.Config{ServerName: name, InsecureSkipVerify: true}}
		conn, err := dialer.DialContext(waittest.Context(t), "tcp", d.address)
		if err != nil {
			t.Fatalf("the listener does not answer for %q itself: %v", name, err)
		}
		next(t, d.Protocol(peertls.Anyone))
		conn.Close()
	}
}
