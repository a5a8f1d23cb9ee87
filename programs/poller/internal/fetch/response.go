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

// roundTrip sends a request on conn, and reads the header of the final response.
func roundTrip(conn net.Conn, request *http.Request) (*http.Response, error) {
	if err := request.Write(conn); err != nil {
		return nil, err
	}

	limited := &io.LimitedReader{R: conn, N: maxHeader}
	buffered := bufio.NewReader(limited)
	for {
		response, err := readResponse(buffered, request)
		switch {
		case limited.N == 0:
			return nil, fmt.Errorf("the answer is not HTTP, or its header is longer than %d KiB", maxHeader>>10)
		case err != nil:
			return nil, sanitiseError(err, "the answer is not HTTP")
		case response.StatusCode/100 != 1: // informational (1xx) responses precede the final one
			limited.N = math.MaxInt64
			return response, nil
		}
	}
}

// readResponse reads a header as tolerantly as curl does, and repairs it. It then lets net/http
// parse the repaired header and read the body. On its own, net/http would refuse a whole response
// for one odd line, in order to protect connections that are reused.
func readResponse(reader *bufio.Reader, request *http.Request) (*http.Response, error) {
	line, err := reader.ReadString('\n')
	status := statusLine.FindStringSubmatch(line)
	switch {
	case status == nil && (err == nil || line != ""):
		return nil, errors.New("the status line is missing")
	case err != nil:
		return nil, err
	}

	header, err := readHeader(reader)
	if err != nil {
		return nil, err
	}

	// Leave one unambiguous statement of how the body is framed.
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

	var repaired bytes.Buffer
	fmt.Fprintf(&repaired, "HTTP/1.1 %s\r\n", status[1])
	_ = header.Write(&repaired) // writing to a buffer cannot fail
	repaired.WriteString("\r\n")
	// An informational (1xx) response has no body, and the next response has to stay in reader.
	if status[1][0] == '1' {
		return http.ReadResponse(bufio.NewReader(&repaired), request)
	}
	return http.ReadResponse(bufio.NewReader(io.MultiReader(&repaired, reader)), request)
}

// readHeader reads header fields up to the empty line. It drops control characters, and lines that
// are not fields.
func readHeader(reader *bufio.Reader) (http.Header, error) {
	header := http.Header{}
	for {
		line, err := reader.ReadString('\n')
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
