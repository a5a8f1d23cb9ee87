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
	"net/http"
	"net/http/httptest"
	"net/mail"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect/v2"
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
	greylist  atomic.Bool // of bob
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
	credentials, to []string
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
// With XOAUTH2 it takes the token "right".
func (s *mailSession) Next(response []byte) (challenge []byte, done bool, err error) {
	if s.mechanism == "XOAUTH2" {
		s.credentials = []string{string(response)}
		if string(response) != "user=warren@example.com\x01auth=Bearer right\x01\x01" {
			return nil, true, fmt.Errorf("bad token in %q", response)
		}
		return nil, true, nil
	}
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

func (s *mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	if to == "bob@example.com" && s.greylist.Load() {
		return &smtp.SMTPError{Code: 450, Message: "greylisted"}
	}
	if to == "gone@example.com" {
		return &smtp.SMTPError{Code: 550, Message: "no such user"}
	}
	s.to = append(s.to, to)
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	s.mails <- "Envelope-To: " + strings.Join(s.to, " ") + "\r\n" + string(text)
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
		"no passwords":        {"starttls", "XOAUTH2", "", "", `set "oauth2"`, false},
		"one of two":          {"none", "", "ann@", "gone@example.com, ann@", "some recipients only: recipient gone@", true},
	} {
		t.Run(name, func(t *testing.T) {
			sink := newMailSink(t, c.security, c.mechanism)
			s, _ := mustParse(t, strings.Replace(sink.settings+mailToAnn, c.old, c.new, 1))
			err := s.receivers[0].send(t.Context(), messageOf(fires("disk")))
			contains(t, fmt.Sprint(err), c.failure)
			if reachedAnybody(err) != c.arrives || (len(sink.mails) == 1) != c.arrives {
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
	follower.Leader = "b"
	follower.Controllers = []string{"a", "b"}
	req.Id = "monday/2"
	c.stop()
	c.Apply(fleet.NewRoster(follower))
	if answer, err := node.Mail(t.Context(), req); err != nil || answer.GetDue() || answer.GetSent() {
		t.Errorf("on a follower: %v, %v", answer, err)
	}
}

func TestReportIsRetriedForTheRecipientThatMissedIt(t *testing.T) {
	sink := newMailSink(t, "none", "")
	sink.greylist.Store(true)
	node := alone(t, sink.settings+"receivers: [{name: desk, mail: [ann@example.com, bob@example.com]}]").as(t, fleet.UnfilteredHeader, "1")
	req := &fleetv1.MailReportRequest{Id: "monday/1", Receiver: "desk", Subject: "Health"}
	for range 2 {
		_, err := node.Mail(t.Context(), req)
		contains(t, fmt.Sprint(err), "recipient bob@example.com: 450")
	}
	sink.greylist.Store(false)
	for range 2 {
		if answer, err := node.Mail(t.Context(), req); !answer.GetSent() || len(sink.mails) != 2 {
			t.Fatalf("%v, %v, %d mails", answer, err, len(sink.mails))
		}
	}
	contains(t, <-sink.mails, "Envelope-To: ann@example.com\r\n")
	contains(t, <-sink.mails, "Envelope-To: bob@example.com\r\n")
}

func TestXOAUTH2AgainstAFakeTokenEndpoint(t *testing.T) {
	tokens := make(chan string, 2)
	tokens <- "SECRET-revoked"
	tokens <- "right"
	fakeEndpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.FormValue("grant_type") != "client_credentials" || r.FormValue("scope") != "https://outlook.office365.com/.default" ||
			r.FormValue("client_id") != "app" || r.FormValue("client_secret") != "SECRET" || len(tokens) == 0 {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"error":"invalid_client","error_description":"%s has expired"}`, r.FormValue("client_secret"))
			return
		}
		fmt.Fprintf(w, `{"token_type":"Bearer","expires_in":3599,"access_token":%q}`, <-tokens)
	}))
	defer fakeEndpoint.Close()
	sink := newMailSink(t, "starttls", "XOAUTH2")
	file := strings.Replace(sink.settings, "username: warren\n  password: right", "oauth2: {token_url: '"+fakeEndpoint.URL+"', client_id: app, client_secret: SECRET}", 1) + mailToAnn
	s, result := mustParse(t, file)
	contains(t, result.GetRedacted(), "client_secret: <hidden>")
	// A refused token is replaced, and an accepted one is used again.
	for _, want := range []string{"Bearer <hidden>", "<nil>", "<nil>"} {
		contains(t, fmt.Sprint(s.receivers[0].send(t.Context(), messageOf(fires("disk")))), want)
	}
	if len(sink.mails) != 2 {
		t.Errorf("%d mails arrived", len(sink.mails))
	}
	s, _ = mustParse(t, file)
	contains(t, fmt.Sprint(s.receivers[0].send(t.Context(), messageOf(fires("disk")))), "get an access token: invalid_client <hidden> has expired")
}

func TestEveryInternationalDomainIsSentInPunycode(t *testing.T) {
	sink := newMailSink(t, "none", "")
	s, _ := mustParse(t, strings.Replace(sink.settings, "warren@example.com", "warren@straße.example", 1)+"receivers: [{name: desk, mail: [ann@MÜLLER.example, jörg@example.com]}]")
	contains(t, fmt.Sprint(s.receivers[0].send(t.Context(), messageOf(fires("disk")))), "some recipients only: recipient jörg@example.com")

	got := <-sink.mails
	contains(t, got, "Envelope-To: ann@xn--mller-kva.example\r\n", "From: <warren@xn--strae-oqa.example>")
	if !isASCII(got) {
		t.Errorf("a server without SMTPUTF8 has got:\n%s", got)
	}
}
