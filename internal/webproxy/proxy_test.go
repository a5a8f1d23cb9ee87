package webproxy_test

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"warren/internal/testing/proxytest"
	"warren/internal/testing/waittest"
	"warren/internal/webproxy"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"proxy:3128": "proxy:3128", "http://proxy/": "proxy:80", "https://proxy": "proxy:443", "ann:CANARY@[::1]:8080": "[::1]:8080",
		"http://ann:CANARY%@proxy": "", "http://ann:12/CANARY@proxy": "", "ann:12#CANARY@proxy": "", "socks5://proxy:1080": "", "proxy:0": "", "http://:80": "",
	} {
		p, err := webproxy.Parse(text)
		var printed strings.Builder
		if err == nil {
			fmt.Fprintf(&printed, "%v %+v %#v %s", p, p, p, p)
			slog.New(slog.NewJSONHandler(&printed, nil)).Info("parsed", "proxy", p)
		}
		if (err != nil) != (want == "") || err == nil && p.Address() != want || strings.Contains(fmt.Sprint(err, printed.String()), "CANARY") {
			t.Errorf("%s: %v, %s", text, err, &printed)
		}
	}
}

func TestWays(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "proxy:3128")
	t.Setenv("NO_PROXY", "corp.example,10.0.0.0/8")
	env, chosen := webproxy.FromEnvironment(), &webproxy.Proxy{URL: "http://proxy:3128"}
	for address, want := range map[string]bool{"hq.example.org:443": true, "hq.corp.example:443": false, "10.1.2.3:41820": false, "127.0.0.1:41820": false} {
		if proxied, direct := env.RoutesTo(address); proxied != want || !direct {
			t.Errorf("the environment's, %s: proxied %v, direct %v", address, proxied, direct)
		}
		if proxied, direct := chosen.RoutesTo(address); !proxied || direct {
			t.Errorf("the option's, %s: proxied %v, direct %v", address, proxied, direct)
		}
	}
}

// speaker greets whoever connects, and hangs up.
func speaker(t *testing.T, greeting string) string {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.WriteString(c, greeting)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func TestSquid(t *testing.T) {
	target := speaker(t, "hello")
	_, port, _ := net.SplitHostPort(target)
	squid := proxytest.Squid(t, "127.0.0.1", "127.0.0.1", port)
	known := "http://" + proxytest.User + ":" + proxytest.Password + "@" + squid

	c, err := (&webproxy.Proxy{URL: known}).Dial(waittest.Context(t), target)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, _ := io.ReadAll(c); string(got) != "hello" {
		t.Errorf("through the proxy came %q", got)
	}
	for _, test := range []struct{ proxy, address, want string }{
		{"http://" + squid, target, "wants a user and a password (status 407)"},
		{"http://office:wrong@" + squid, target, "does not accept the user and password (status 407)"},
		{known, speaker(t, ""), "many allow only port 443 (status 403)"},
		{"http://" + speaker(t, "SSH-2.0-OpenSSH\r\n"), target, "does not answer as a web proxy does"},
	} {
		_, err := (&webproxy.Proxy{URL: test.proxy}).Dial(waittest.Context(t), test.address)
		var why *webproxy.Error
		if !errors.As(err, &why) || !strings.Contains(why.Message, test.want) || why.Hint == "" || strings.Contains(why.Message+why.Hint, proxytest.Password) {
			t.Errorf("want %q, got %v", test.want, err)
		}
	}
}
