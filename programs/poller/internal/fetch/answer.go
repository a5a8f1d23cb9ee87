package fetch

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"regexp"
	"strings"
)

var (
	statusLine = regexp.MustCompile(`^(?i:HTTP)/\d(?:\.\d)?[ \t]+(\d{3})`)
	fieldName  = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]+$")
)

// roundTrip sends a request on conn, and reads the header of its final answer.
func roundTrip(conn net.Conn, request *http.Request) (*http.Response, error) {
	if err := request.Write(conn); err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: conn, N: maxHeader}
	buffered := bufio.NewReader(limited)
	for {
		answer, err := readAnswer(buffered, request)
		switch {
		case limited.N == 0:
			return nil, fmt.Errorf("the answer is not HTTP, or its header is longer than %d KiB", maxHeader>>10)
		case err != nil:
			return nil, withoutQuotes(err, "the answer is not HTTP")
		case answer.StatusCode/100 != 1: // informational answers precede the final one
			limited.N = math.MaxInt64
			return answer, nil
		}
	}
}

// readAnswer reads a header as tolerantly as curl does, repairs it, and lets package http parse the
// result and read the body. That package would refuse a whole answer for one odd line, to protect
// connections that are used again.
func readAnswer(from *bufio.Reader, request *http.Request) (*http.Response, error) {
	line, err := from.ReadString('\n')
	status := statusLine.FindStringSubmatch(line)
	switch {
	case status == nil && (err == nil || line != ""):
		return nil, errors.New("the status line is missing")
	case err != nil:
		return nil, err
	}
	header, err := readHeader(from)
	if err != nil {
		return nil, err
	}
	if strings.Contains(strings.ToLower(strings.Join(header.Values("Transfer-Encoding"), ",")), "chunked") {
		header.Set("Transfer-Encoding", "chunked")
		header.Del("Content-Length")
	} else {
		header.Del("Transfer-Encoding")
	}
	if lengths := header.Values("Content-Length"); len(lengths) > 0 {
		first, _, _ := strings.Cut(lengths[len(lengths)-1], ",")
		header.Set("Content-Length", first)
	}
	header.Del("Trailer")

	var mended bytes.Buffer
	fmt.Fprintf(&mended, "HTTP/1.1 %s\r\n", status[1])
	_ = header.Write(&mended) // a buffer takes everything
	mended.WriteString("\r\n")
	if status[1][0] == '1' { // an informational answer has no body, and the next answer has to stay in the reader
		return http.ReadResponse(bufio.NewReader(&mended), request)
	}
	return http.ReadResponse(bufio.NewReader(io.MultiReader(&mended, from)), request)
}

// readHeader reads header fields up to the empty line. It drops control characters, and lines that
// are not fields.
func readHeader(from *bufio.Reader) (http.Header, error) {
	header := http.Header{}
	for {
		line, err := from.ReadString('\n')
		if err != nil {
			return nil, err
		}
		if strings.Trim(line, "\r\n") == "" {
			return header, nil
		}
		var clean []byte
		for _, b := range []byte(line) {
			if b >= ' ' && b != 0x7f || b == '\t' {
				clean = append(clean, b)
			}
		}
		name, value, isField := strings.Cut(string(clean), ":")
		name = strings.TrimRight(name, " \t")
		if isField && fieldName.MatchString(name) {
			header.Add(name, strings.TrimSpace(value))
		}
	}
}
