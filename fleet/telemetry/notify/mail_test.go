package notify

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/multipart"
	"net"
	"net/http/httptest"
	"net/mail"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
)

// mailSink is an SMTP server on loopback.
type mailSink struct {
	settings  string // the smtp section that leads to it
	mechanism string
	mails     chan string
}

func newMailSink(t *testing.T, security, mechanism string) *mailSink {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	sink := &mailSink{mechanism: mechanism, mails: make(chan string, 16)}
	sink.settings = fmt.Sprintf("smtp:\n  server: %s\n  from: warren@example.com\n  tls: %s\n", l.Addr(), security)
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &mailSession{mailSink: sink}, nil }))
	if security != "none" {
		lender := httptest.NewTLSServer(nil)
		lender.Close()
		server.TLSConfig = &tls.Config{Certificates: lender.TLS.Certificates}
		ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: lender.Certificate().Raw})
		sink.settings += fmt.Sprintf("  username: warren\n  password: right\n  ca: %q\n", ca)
	}
	if security == "implicit" {
		l = tls.NewListener(l, server.TLSConfig)
	}
	done := make(chan error)
	go func() { done <- server.Serve(l) }()
	t.Cleanup(func() { server.Close(); l.Close(); <-done })
	return sink
}

type mailSession struct {
	*mailSink
	credentials []string
}

func (*mailSession) Reset()                     {}
func (*mailSession) Logout() error              { return nil }
func (s *mailSession) AuthMechanisms() []string { return []string{s.mechanism} }

func (s *mailSession) Auth(mechanism string) (sasl.Server, error) {
	if mechanism != s.mechanism {
		return nil, smtp.ErrAuthUnknownMechanism
	}
	return s, nil
}

// Next takes a username and a password, together as in PLAIN or in turn as in LOGIN.
func (s *mailSession) Next(response []byte) (challenge []byte, done bool, err error) {
	s.credentials = append(s.credentials, strings.FieldsFunc(string(response), func(r rune) bool { return r == 0 })...)
	if len(s.credentials) < 2 {
		return []byte("Next:"), false, nil
	}
	if s.credentials[0] != "warren" || s.credentials[1] != "right" {
		return nil, true, errors.New("bad password " + s.credentials[1])
	}
	return nil, true, nil
}

func (s *mailSession) Mail(string, *smtp.MailOptions) error {
	if s.mechanism != "" && s.credentials == nil {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (*mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	if to == "gone@example.com" {
		return &smtp.SMTPError{Code: 550, Message: "no such user"}
	}
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	s.mails <- string(text)
	return err
}

const mailToAnn = "receivers: [{name: desk, mail: [ann@example.com]}]"

func TestMailServers(t *testing.T) {
	for name, c := range map[string]struct {
		security, mechanism string
		old, new            string // a change to the receivers file
		failure             string
		arrives             bool
	}{
		"STARTTLS":            {"starttls", "PLAIN", "", "", "<nil>", true},
		"implicit TLS":        {"implicit", "LOGIN", "", "", "<nil>", true},
		"wrong password":      {"starttls", "PLAIN", "password: right", "password: wrong", "bad password <hidden>", false},
		"unknown certificate": {"starttls", "PLAIN", "  ca:", "#", "certificate", false},
		"no STARTTLS":         {"none", "", "tls: none", "tls: starttls", "does not offer STARTTLS", false},
		"no recipient":        {"none", "", "ann@", "gone@", "no such user", false},
		"one of two":          {"none", "", "ann@", "gone@example.com, ann@", "some recipients only: recipient gone@", true},
	} {
		t.Run(name, func(t *testing.T) {
			sink := newMailSink(t, c.security, c.mechanism)
			s, _ := mustParse(t, strings.Replace(sink.settings+mailToAnn, c.old, c.new, 1))
			err := s.receivers[0].send(t.Context(), messageOf(fires("disk")))
			if contains(t, fmt.Sprint(err), c.failure); delivered(err) != c.arrives || (len(sink.mails) == 1) != c.arrives {
				t.Errorf("%d mails arrived: %v", len(sink.mails), err)
			}
		})
	}
}

func TestReportIsMailedOnce(t *testing.T) {
	sink := newMailSink(t, "none", "")
	c := alone(t, sink.settings+mailToAnn)
	node := c.as(t, fleet.UnfilteredHeader, "1")
	req := &fleetv1.MailReportRequest{
		Id: "monday/1", Receiver: "desk", DryRun: true, Subject: "Büro\r\nBcc: x@example.com", Text: "Grüße",
		Filename: "health.csv", ContentType: "text/csv", Content: []byte(strings.Repeat("ä,", 5000)),
	}
	if _, err := c.as(t, fleet.CallerHeader, "ann").Mail(t.Context(), req); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a technician: %v", err)
	}
	if answer, err := node.Mail(t.Context(), req); !answer.GetDue() || len(sink.mails) > 0 {
		t.Fatalf("dry run: %v, %v", answer, err)
	}
	req.DryRun = false
	for range 2 {
		if answer, err := node.Mail(t.Context(), req); !answer.GetSent() || len(sink.mails) != 1 {
			t.Fatalf("%v, %v, %d mails", answer, err, len(sink.mails))
		}
	}

	m, err := mail.ReadMessage(strings.NewReader(<-sink.mails))
	if err != nil {
		t.Fatal(err)
	}
	subject, _ := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	contains(t, subject, "Büro Bcc: x@example.com")
	_, params, _ := mime.ParseMediaType(m.Header.Get("Content-Type"))
	parts := multipart.NewReader(m.Body, params["boundary"])
	for _, want := range []string{":Grüße", "health.csv:" + base64.StdEncoding.EncodeToString(req.GetContent())} {
		part, err := parts.NextPart()
		if err != nil {
			t.Fatal(err)
		}
		content, _ := io.ReadAll(part)
		contains(t, part.FileName()+":"+strings.ReplaceAll(string(content), "\r\n", ""), want)
	}

	// A controller that has not heard from the leader yet leaves it to the leader.
	follower := rosterWith(sink.settings + mailToAnn)
	follower.Leader, follower.Controllers, req.Id = "b", []string{"a", "b"}, "monday/2"
	c.stop()
	c.Apply(fleet.NewRoster(follower))
	if answer, err := node.Mail(t.Context(), req); err != nil || answer.GetDue() || answer.GetSent() {
		t.Errorf("on a follower: %v, %v", answer, err)
	}
}
