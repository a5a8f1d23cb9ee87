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

// Error explains why a connection through a proxy failed.
type Error struct {
	// Message says what happened, and Hint says what to do.
	Message, Hint string
	// Refused is true if the cause is the proxy or its rules, rather than the destination.
	Refused bool
	Err     error
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the cause, which may be nil.
func (e *Error) Unwrap() error { return e.Err }

// Dial asks the proxy for a connection to address, which is HOST:PORT. The proxy resolves the
// host's name. Every error is an *Error.
func (p *Proxy) Dial(ctx context.Context, address string) (net.Conn, error) {
	u := p.parsedURL()
	dial := new(net.Dialer).DialContext
	if u.Scheme == "https" {
		dial = new(tls.Dialer).DialContext
	}
	conn, err := dial(ctx, "tcp", p.Address())
	if err != nil {
		return nil, &Error{fmt.Sprintf("the proxy %s cannot be reached: %v", p, err), "check the proxy's address and this machine's network", true, err}
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	status, err := sendConnect(conn, address, u.User)
	switch {
	// stop returns false if ctx has ended, which has closed the connection.
	case !stop():
		return nil, &Error{fmt.Sprintf("the proxy %s did not reach %s in time", p, address), unreachableHint, false, ctx.Err()}
	case err == nil && status/100 == 2:
		return conn, nil
	}

	_ = conn.Close()
	if err != nil {
		return nil, &Error{fmt.Sprintf("%s does not answer as a web proxy does", p), "check the proxy's address and port", true, err}
	}
	return nil, p.statusError(status, address)
}

const unreachableHint = "check that the address is up, and that the proxy can reach it"

// maxResponseHeader limits the header of a proxy's response, in bytes.
const maxResponseHeader = 16 << 10

// sendConnect sends the CONNECT request, and returns the status of the response.
func sendConnect(conn io.ReadWriter, address string, user *url.Userinfo) (status int, err error) {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{"User-Agent": {"warren"}}}
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(conn); err != nil {
		return 0, err
	}

	// Read byte by byte up to the empty line, because the bytes after the header belong to the
	// tunnel.
	var header []byte
	for b := make([]byte, 1); !bytes.HasSuffix(header, []byte("\n\r\n")) && !bytes.HasSuffix(header, []byte("\n\n")); header = append(header, b[0]) {
		if len(header) == maxResponseHeader {
			return 0, errors.New("the answer is too long")
		}
		if _, err := io.ReadFull(conn, b); err != nil {
			return 0, err
		}
	}

	response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(header)), req)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close() // only the header was read
	return response.StatusCode, nil
}

// statusError returns the error for a status with which the proxy has refused a connection. It
// leaves out the proxy's own message, which is untrusted text.
func (p *Proxy) statusError(status int, address string) *Error {
	host, port, _ := net.SplitHostPort(address)
	e := &Error{Refused: true}
	// tinyproxy answers a wrong password with StatusUnauthorized.
	switch needsLogin := status == http.StatusProxyAuthRequired || status == http.StatusUnauthorized; {
	case needsLogin && p.parsedURL().User == nil:
		e.Message = fmt.Sprintf("the proxy %s wants a user and a password", p)
		e.Hint = fmt.Sprintf("--proxy http://USER@%s --secret-file FILE", p)
	case needsLogin:
		e.Message = fmt.Sprintf("the proxy %s does not accept the user and password", p)
		e.Hint = "check them; warren needs Basic authentication, and knows neither NTLM nor Kerberos"
	case status == http.StatusForbidden && port != "443":
		e.Message = fmt.Sprintf("the proxy %s refuses connections to %s; many allow only port 443", p, address)
		e.Hint = fmt.Sprintf("allow port %s there (SSL_ports in squid), or run the controller with --listen-tls 443 --public %s and make a new link", port, net.JoinHostPort(host, "443"))
	case status >= http.StatusInternalServerError:
		e.Message = fmt.Sprintf("the proxy %s cannot reach %s", p, address)
		e.Hint = unreachableHint
		e.Refused = false
	default:
		e.Message = fmt.Sprintf("the proxy %s refuses connections to %s", p, address)
		e.Hint = "have that address allowed there"
	}

	e.Message += fmt.Sprintf(" (status %d)", status)
	return e
}

// InspectionError returns the error for a TLS handshake that failed on a connection through the
// proxy. The likely cause is that the proxy inspects TLS.
func (p *Proxy) InspectionError(address string, err error) *Error {
	return &Error{
		fmt.Sprintf("behind the proxy %s, %s did not prove its key, as happens where a proxy inspects TLS: %v", p, address, err),
		"have that address exempted from TLS inspection", true, err,
	}
}
