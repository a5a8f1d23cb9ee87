package web

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"warren/fleet/poller/kind/kindtest"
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
