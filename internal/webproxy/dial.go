package webproxy

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// Error says why a proxy did not lead to an address.
type Error struct {
	// Message is what happened, and Hint what to do.
	Message, Hint string
	// Refused says that the proxy or its rules are the cause, and not the address.
	Refused bool
	Err     error
}

func (e *Error) Error() string { return e.Message }

// Unwrap gives the cause, which may be nil.
func (e *Error) Unwrap() error { return e.Err }

// Dial asks the proxy for a connection to HOST:PORT. The proxy resolves the name. Errors are *Error.
func (p *Proxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	u := p.url()
	dial := new(net.Dialer).DialContext
	if u.Scheme == "https" {
		dial = new(tls.Dialer).DialContext
	}
	conn, err := dial(ctx, "tcp", p.Address())
	if err != nil {
		return nil, &Error{fmt.Sprintf("the proxy %s cannot be reached: %v", p, err), "check the proxy's address and this machine's network", true, err}
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	status, err := connect(conn, address, u.User)
	switch {
	case !stop():
		return nil, &Error{fmt.Sprintf("the proxy %s did not reach %s in time", p, address), unreached, false, ctx.Err()}
	case err == nil && status/100 == 2:
		return conn, nil
	}
	_ = conn.Close()
	if err != nil {
		return nil, &Error{fmt.Sprintf("%s does not answer as a web proxy does", p), "check the proxy's address and port", true, err}
	}
	return nil, p.refusal(status, address)
}

const unreached = "check that the address is up, and that the proxy can reach it"

// maxAnswer bounds the head of a proxy's answer, in bytes.
const maxAnswer = 16 << 10

// connect sends the request, and reads no further than the head of the answer.
func connect(conn io.ReadWriter, address string, user *url.Userinfo) (status int, err error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{"User-Agent": {"warren"}}}
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return 0, err
	}
	var head []byte
	for b := make([]byte, 1); !bytes.HasSuffix(head, []byte("\n\r\n")) && !bytes.HasSuffix(head, []byte("\n\n")); head = append(head, b[0]) {
		if len(head) == maxAnswer {
			return 0, errors.New("the answer is too long")
		}
		if _, err := io.ReadFull(conn, b); err != nil {
			return 0, err
		}
	}
	answer, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(head)), req)
	if err != nil {
		return 0, err
	}
	_ = answer.Body.Close() // only the head was read
	return answer.StatusCode, nil
}

// refusal explains a status. The proxy's own words are a stranger's text, and are left out.
func (p *Proxy) refusal(status int, address string) *Error {
	host, port, _ := net.SplitHostPort(address)
	e := &Error{Refused: true}
	switch login := status == http.StatusProxyAuthRequired || status == http.StatusUnauthorized; { // tinyproxy's for a wrong password
	case login && p.url().User == nil:
		e.Message = fmt.Sprintf("the proxy %s wants a user and a password", p)
		e.Hint = fmt.Sprintf("--proxy http://USER@%s --secret-file FILE", p)
	case login:
		e.Message = fmt.Sprintf("the proxy %s does not accept the user and password", p)
		e.Hint = "check them; warren needs Basic authentication, and knows neither NTLM nor Kerberos"
	case status == http.StatusForbidden && port != "443":
		e.Message = fmt.Sprintf("the proxy %s refuses connections to %s; many allow only port 443", p, address)
		e.Hint = fmt.Sprintf("allow port %s there (SSL_ports in squid), or run the controller with --listen-tls 443 --public %s and make a new link", port, net.JoinHostPort(host, "443"))
	case status >= http.StatusInternalServerError:
		e.Message = fmt.Sprintf("the proxy %s cannot reach %s", p, address)
		e.Hint = unreached
		e.Refused = false
	default:
		e.Message = fmt.Sprintf("the proxy %s refuses connections to %s", p, address)
		e.Hint = "have that address allowed there"
	}
	e.Message += fmt.Sprintf(" (status %d)", status)
	return e
}

// Inspected explains a TLS handshake that failed on a connection which the proxy had granted.
func (p *Proxy) Inspected(address string, err error) *Error {
	return &Error{
		fmt.Sprintf("behind the proxy %s, %s did not prove its key, as happens where a proxy inspects TLS: %v", p, address, err),
		"have that address exempted from TLS inspection", true, err,
	}
}
