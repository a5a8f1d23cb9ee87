package session_test

import (
	"io"
	"testing"

	"warren/internal/testing/waittest"
	"warren/session"
)

// joined is a client and a server with Join between them, the client's half being
// one of sides.
func joined(t *testing.T, sides *session.Conns) (client, server session.Conn, done chan error) {
	t.Helper()
	client, a, err := session.ConnPair(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b, server, err := session.ConnPair(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	done = make(chan error, 1)
	go func() { done <- session.Join(sides.Add(a), b) }()
	return client, server, done
}

func say(t *testing.T, from, to session.Conn, text string) {
	t.Helper()
	_, _ = io.WriteString(from, text)
	_ = from.CloseWrite()
	if got, err := io.ReadAll(to); err != nil || string(got) != text {
		t.Fatalf("got %q and %v, want %q", got, err, text)
	}
}

func TestJoinPassesOnHalfCloses(t *testing.T) {
	client, server, done := joined(t, new(session.Conns))
	say(t, client, server, "question")
	say(t, server, client, "answer")
	if err := waittest.Next(t, "Join to return", done); err != nil {
		t.Error(err)
	}
}

func TestJoinEndsWithTheSession(t *testing.T) {
	var sides session.Conns
	client, server, done := joined(t, &sides)
	say(t, client, server, "question")
	sides.Reset()
	if waittest.Next(t, "Join to return, though the server is silent", done) == nil {
		t.Error("Join has ended in order")
	}
	if _, err := io.ReadAll(client); err == nil {
		t.Error("the client takes a broken connection for an empty answer")
	}
}
