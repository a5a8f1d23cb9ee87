package web

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

func TestACookieLastsThroughTheRedirectsOfOnePoll(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch sent := r.Header.Get("Cookie"); {
		case r.URL.Path == "/" && sent == "own=1":
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "first"})
			http.SetCookie(w, &http.Cookie{Name: "trial", Value: "1"})
			http.Redirect(w, r, "/login", http.StatusFound)
		case r.URL.Path == "/login" && sent == "own=1; session=first; trial=1":
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "second"})
			http.SetCookie(w, &http.Cookie{Name: "trial", MaxAge: -1})
			http.Redirect(w, r, "/home", http.StatusFound)
		case r.URL.Path != "/home" || sent != "own=1; session=second":
			http.Redirect(w, r, "/", http.StatusFound)
		}
	}))
	defer server.Close()
	p := kindtest.Open(t, Kind(), kindtest.Device{Target: server.URL, Options: options{"header": "Cookie: own=1"}})
	for range 2 {
		if _, err := kindtest.Poll(t, p); err != nil {
			t.Error(err)
		}
	}
}

func TestTextIsFoundInAPageOfAnotherCharacterSet(t *testing.T) {
	for _, c := range []struct{ contentType, body, text, want string }{
		{"text/html; charset=ISO-8859-1", "Gr\xfc\xdfe", "Grüße", online},
		{"text/html", "<meta charset=windows-1251>\xcc\xe8\xf0", "Мир", online},
		{"text/plain", "5 \x80", "5 €", online},
		{"text/html; charset=ISO-8859-1", "Grüße", "Grüße", online}, // it is UTF-8 all the same
		{"text/html; charset=ISO-8859-1", "Gr\xf6\xdfe", "Grüße", "wrong text"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", c.contentType)
			fmt.Fprint(w, c.body)
		}))
		for _, option := range []string{"text", "pattern"} {
			if got := outcome(t, server.URL, "", options{option: c.text}); !strings.HasPrefix(got, c.want) {
				t.Errorf("--%s %s in %q: %s", option, c.text, c.body, got)
			}
		}
		server.Close()
	}
}

// answering serves one answer as it is.
func answering(t *testing.T, answer string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, answer)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// oddAnswers are read by curl, and refused by package http.
var oddAnswers = []string{
	"HTTP/1.1 200 OK\r\nSet-Cookie: probe=ab\x01cd; path=/\r\nContent-Length: 5\r\n\r\nhello",
	"HTTP/1.1 200 OK\r\nX-\xe4: a\x7fb\r\n: nameless\r\n\r\nhello",
	"HTTP/1.1 200 OK\r\nContent-Length: 5, 5\r\n\r\nhello",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\n\r\nhello",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n",
	"HTTP/1.0 200\tOK\nServer: old\n\nhello",
}

func TestWhatCurlReadsIsOnline(t *testing.T) {
	for _, answer := range oddAnswers {
		if got := outcome(t, answering(t, answer), "", options{"text": "hello"}); !strings.HasPrefix(got, online+"200") {
			t.Errorf("%q: %s", answer, got)
		}
	}
	if got := outcome(t, answering(t, "SSH-2.0-OpenSSH\r\n"), "", nil); got != "the answer is not HTTP" {
		t.Error(got)
	}
}

func TestAServerThatWantsAClientCertificateSaysSo(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		server := httptest.NewUnstartedServer(nil)
		server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: version}
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
		server.StartTLS()
		if got := outcome(t, server.URL, "", options{"insecure": "true"}); !strings.Contains(got, "wants a client certificate") {
			t.Errorf("%s: %s", tls.VersionName(version), got)
		}
		server.Close()
	}
}

// Go's own server cannot renegotiate. OpenSSL's does when it is asked for /reneg.
func TestAServerMayRenegotiate(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "openssl")
	dir, address := t.TempDir(), kindtest.FreeAddress(t)
	openssl := func(line string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), "openssl", strings.Fields(line)...)
		cmd.Dir = dir
		return cmd
	}
	if out, err := openssl("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=lab").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server := openssl("s_server -key key.pem -cert cert.pem -www -tls1_2 -accept " + address)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the test's context has killed it
	get := func(path string) string { return outcome(t, "https://"+address+path, "", options{"insecure": "true"}) }
	waittest.Until(t, "the server answers", func() bool { return strings.Contains(get("/"), online) })
	if got := get("/reneg"); !strings.Contains(got, online+"200") {
		t.Error(got)
	}
}
