package web

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"warren/fleet/series"
	"warren/programs/poller/kind/kindtest"
)

type options = map[string]string

func outcome(t *testing.T, target, secret string, o options) string {
	return kindtest.Outcome(kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: target, Secret: secret, Options: o})))
}

const online = "The server answers with the status "

func TestConformance(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		defer server.Close()
		kindtest.Run(t, Kind(), kindtest.Device{Target: server.URL, Secret: "open-sesame", Options: options{"insecure": "true"}})
	}
}

func TestAgainstNginx(t *testing.T) {
	dir, address := t.TempDir(), kindtest.FreeAddress(t)
	config := `daemon off; master_process off; pid pid; events {}
		http {
			access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
			server {
				listen ` + address + `; gzip on; gzip_min_length 1; gzip_types *;
				location / { return 200 "version 1.42 for $request_method $host $http_x_key"; }
				location /broken { return 503; }
				location /moved { return 301 /; }
				location /loop { return 302 /loop; }
				location /drop { return 444; }
				location /private { auth_basic lab; auth_basic_user_file users; empty_gif; }
			}
		}`
	for name, text := range map[string]string{"config": config, "users": "ada:{PLAIN}open-sesame\n"} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	kindtest.Serve(t, address, "nginx", "-p", dir, "-c", "config", "-e", "stderr")
	for _, c := range []struct {
		path, secret string
		options      options
		want         string
	}{
		{"", "", nil, online + "200 OK."},
		{"/", "", options{"text": "version 1", "pattern": `\d+ for GET`}, online + "200 OK.\nThe body has the expected text."},
		{"/", "", options{"text": "version 2"}, `wrong text: the body does not contain "version 2"`},
		{"/", "", options{"pattern": "^1"}, `wrong text: the body does not match "^1"`},
		{"/", "", options{"method": "HEAD", "header": "Accept-Encoding: gzip"}, online},
		{"/", "", options{"text": "version", "header": "Accept-Encoding: gzip"}, online},
		{"/", "k3y", options{"method": "POST", "body": "{}", "header": "Host: shop.lab", "secret-header": "X-Key", "text": "POST shop.lab k3y"}, online},
		{"/broken", "", nil, "wrong status: the server answers 503 Service Unavailable"},
		{"/broken", "", options{"status": "200,5xx"}, online + "503"},
		{"/", "", options{"status": "204"}, "wrong status: the server answers 200 OK"},
		{"/moved", "", options{"method": "POST", "text": "for GET"}, online + "200"},
		{"/moved", "", options{"header": "Host: shop.lab", "text": "shop.lab"}, online + "200"},
		{"/moved", "", options{"status": "301"}, online + "301"},
		{"/loop", "", nil, "the server redirects more than 10 times"},
		{"/drop", "", nil, "connection closed: "},
		{"/private", "open-sesame", options{"username": "ada"}, online},
		{"/private", "wrong", options{"username": "ada"}, "wrong status: the server answers 401 Unauthorized; check --username and the secret"},
	} {
		if got := outcome(t, "http://"+address+c.path, c.secret, c.options); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s %v: %s", c.path, c.options, got)
		}
	}
	if got := outcome(t, "https://"+address, "", nil); got != address+" does not speak TLS" {
		t.Error(got)
	}
}

func TestStatusPhasesAndExpiryAreSeries(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		if r.Header.Get("Authorization") != "Bearer token" {
			w.WriteHeader(http.StatusForbidden)
		} else {
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	defer server.Close()
	target := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: target, Secret: "token", Options: options{"insecure": "true"}}))
	got := kindtest.Values(r)
	if err != nil || got[series.ProbeHTTPStatus] != 202 || got[series.CertificateRemaining+" "+strings.TrimPrefix(target, "https://")] <= 0 {
		t.Error(got, err)
	}
	for _, phase := range strings.Fields("resolve connect tls wait transfer") {
		if got[series.ProbePhaseSeconds+" "+phase] <= 0 {
			t.Errorf("%s took no time: %v", phase, got)
		}
	}
}

func TestARedirectTakesNeitherThePollerNorTheSecretElsewhere(t *testing.T) {
	var requests, secrets atomic.Int32
	count := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		secrets.Add(int32(len(r.Header.Values("Authorization"))))
	})
	other, secure := httptest.NewServer(count), httptest.NewTLSServer(count)
	defer other.Close()
	defer secure.Close()
	redirect := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.FormValue("to"), http.StatusFound) })
	plainStart, secureStart := httptest.NewServer(redirect), httptest.NewTLSServer(redirect)
	defer plainStart.Close()
	defer secureStart.Close()
	for _, target := range []string{
		plainStart.URL + "?to=" + other.URL,
		plainStart.URL + "?to=" + strings.Replace(secure.URL, "127.0.0.1", "localhost", 1),
		plainStart.URL + "?to=file:///etc/passwd",
		secureStart.URL + "?to=" + strings.Replace(secureStart.URL, "https", "http", 1),
	} {
		if got := outcome(t, target, "token", options{"insecure": "true"}); !strings.Contains(got, "which the source does not name") || requests.Load() > 0 {
			t.Errorf("%s: %s", target, got)
		}
	}
	if got := outcome(t, plainStart.URL+"?to="+secure.URL, "token", options{"insecure": "true"}); !strings.Contains(got, online) || requests.Load() != 1 || secrets.Load() != 0 {
		t.Errorf("HTTPS on another port got %d requests and %d secrets: %s", requests.Load(), secrets.Load(), got)
	}
	if got := outcome(t, secure.URL, "token", options{"fingerprint": strings.Repeat("0", 64)}); !strings.Contains(got, "another fingerprint") || secrets.Load() != 0 {
		t.Errorf("a server with another certificate got %d secrets: %s", secrets.Load(), got)
	}
}

func TestEndlessAndBrokenAnswers(t *testing.T) {
	for _, c := range []struct{ start, repeated, want string }{
		{"HTTP/1.1 200 OK\r\n\r\n", "x", `wrong text: the first 1 MiB of the body does not contain "end"`},
		{"HTTP/1.1 200 OK\r\n\r\nend", "x", online + "200 OK.\nOnly the first 1 MiB of the body was read."},
		{"HTTP/1.1 200 OK\r\n", "A: b\r\n", "the answer is not HTTP, or its header is longer than 256 KiB"},
		{"", "HTTP/1.1 100 Continue\r\n\r\n", "the answer is not HTTP, or its header is longer than 256 KiB"},
		{"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nend", "", "connection closed: "},
		{"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", "", "the body of the answer is malformed"},
		{"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\nthe end of it", "", "the answer is not compressed as it says"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			var conn net.Conn
			conn, _, _ = http.NewResponseController(w).Hijack()
			defer conn.Close()
			_, err := io.WriteString(conn, c.start)
			for err == nil && c.repeated != "" {
				_, err = fmt.Fprint(conn, strings.Repeat(c.repeated, 1<<10))
			}
		}))
		if got := outcome(t, server.URL, "", options{"text": "end"}); !strings.HasPrefix(got, c.want) {
			t.Errorf("%q %q: %s", c.start, c.repeated, got)
		}
		server.Close()
	}
}
