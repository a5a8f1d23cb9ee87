package peertls_test

import (
	"crypto/sha256"
	"crypto/tls"
	"log/slog"
	"testing"

	"warren/mesh/identity"
	"warren/node/landing"
	"warren/node/peertls"
)

// TestAnyoneGetsNoFurther opens the port of a relay: who names none of
// our protocols gets to its listener without proving a key, and nowhere else;
// who names one proves its key as ever.
func TestAnyoneGetsNoFurther(t *testing.T) {
	t.Parallel()
	var g admission
	key := newKey(t)
	shown, err := identity.Certificate(key, "hq.example")
	if err != nil {
		t.Fatal(err)
	}
	d := run(t, peertls.Config{Key: key, Admit: g.admit, Anyone: &shown, Log: slog.New(slog.DiscardHandler)}, peertls.Node)
	caller := newKey(t)
	g.set(caller.ID(), true)
	mine, err := identity.Certificate(caller)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(protocols []string, certificates ...tls.Certificate) (*tls.Conn, error) {
		dialer := tls.Dialer{Config: &tls.Config{NextProtos: protocols, Certificates: certificates, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}}
		c, err := dialer.DialContext(t.Context(), "tcp", d.address)
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { c.Close() })
		return c.(*tls.Conn), nil
	}
	for name, protocols := range map[string][]string{"no ALPN": nil, "a browser's": {"h2", "http/1.1"}, "another of ours": {peertls.Raft}} {
		c, err := dial(protocols)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := sha256.Sum256(c.ConnectionState().PeerCertificates[0].Raw); got != sha256.Sum256(shown.Certificate[0]) {
			t.Errorf("%s: another certificate than the one that is stated", name)
		}
		here := next(t, d.Protocol(peertls.Anyone))
		if id, key := here.Peer(); !id.IsZero() || key != nil {
			t.Errorf("%s: a stranger counts as %s", name, id)
		}
		d.Recheck()
		go func() { _, _ = here.Write([]byte("x")) }()
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	if c, err := dial([]string{peertls.Node}); err == nil && !closed(c) {
		t.Error("a member's protocol without a key was let in")
	}
	if c, err := dial([]string{"h2", peertls.Node}); err == nil && !closed(c) {
		t.Error("a member's protocol among others, without a key, was let in")
	}
	if _, err := dial([]string{"h2", peertls.Node}, mine); err != nil {
		t.Fatal(err)
	}
	if id, _ := next(t, d.Protocol(peertls.Node)).Peer(); id != caller.ID() {
		t.Errorf("the caller is %s, want %s", id, caller.ID())
	}
}

func TestOnlyTheBrowsersCertificateIsOfferedWithTLS12(t *testing.T) {
	t.Parallel()
	var g admission
	key := newKey(t)
	g.set(key.ID(), true)
	own, err := identity.Certificate(key)
	if err != nil {
		t.Fatal(err)
	}
	browsers, err := landing.Certificate()
	if err != nil {
		t.Fatal(err)
	}
	d := run(t, peertls.Config{Key: key, Admit: g.admit, Anyone: &own, Browsers: browsers, Log: slog.New(slog.DiscardHandler)}, peertls.Node)
	dialer := tls.Dialer{Config: &tls.Config{Certificates: []tls.Certificate{own}, InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}}
	c, err := dialer.DialContext(t.Context(), "tcp", d.address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if string(c.(*tls.Conn).ConnectionState().PeerCertificates[0].Raw) != string(browsers.Certificate[0]) {
		t.Error("the node's key was used with TLS 1.2")
	}
	dialer.Config.NextProtos = []string{peertls.Node}
	if c, err := dialer.DialContext(t.Context(), "tcp", d.address); err == nil {
		c.Close()
		t.Error("a member's protocol was spoken with TLS 1.2")
	}
}
