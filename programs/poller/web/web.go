package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/html/charset"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/internal/fetch"
	"warren/programs/poller/kind"
)

// maxBody is how much of the body is read, in bytes.
const maxBody = 1 << 20

// Kind describes the kind "http".
func Kind() kind.Kind {
	const status = `[2-5]([0-9]{2}|xx)`
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "http", Help: "Requests a URL, and checks the status, the text and the certificate.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "https://intranet.example.com/health", Secret: fetch.Secret,
			Options: fetch.Options(
				&agentlessv1.Option{
					Name: "status", Type: kind.TextOption, Help: "the expected statuses", Default: "2xx",
					Pattern: status + "(," + status + ")*", Form: "a list of statuses such as 200,3xx",
				},
				&agentlessv1.Option{Name: "text", Type: kind.TextOption, Help: "text that the body has to contain"},
				&agentlessv1.Option{Name: "pattern", Type: kind.RegexpOption, Help: "a regular expression that the body has to match"},
				&agentlessv1.Option{
					Name: "method", Type: kind.TextOption, Help: "the method of the request", Default: http.MethodGet,
					Choices: []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodOptions},
				},
				&agentlessv1.Option{Name: "body", Type: kind.TextOption, Help: "the body of the request, which is stored openly"},
			),
		},
		Class: "service", Timeout: 10 * time.Second, Open: newProber,
	}
}

type prober struct {
	client  *fetch.Client
	text    string
	pattern *regexp.Regexp
}

func newProber(s kind.Source) (kind.Prober, error) {
	client, err := fetch.New(s)
	if err != nil {
		return nil, err
	}

	client.Method = s.Option("method")
	client.Body = s.Option("body")
	expected := s.Option("status")
	client.Expects = func(status int) bool {
		digits := strconv.Itoa(status)
		return len(digits) == 3 && (strings.Contains(expected, digits) || strings.Contains(expected, digits[:1]+"xx"))
	}

	p := &prober{client: client, text: s.Option("text")}
	if s.Option("pattern") != "" {
		p.pattern, err = regexp.Compile(s.Option("pattern"))
	}
	if client.Method == http.MethodHead && (p.text != "" || p.pattern != nil) {
		return nil, errors.New("the answer to HEAD has no body for --text or --pattern; set --method GET")
	}
	return p, err
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return p.client.Fetch(ctx, r, func(body io.Reader) error {
		text, truncated, err := fetch.ReadAll(body, maxBody)
		// If the raw bytes do not match, the page may be in another character set.
		if (p.text != "" || p.pattern != nil) && !p.hasExpectedText(text) {
			text = toUTF8(text, p.client.ContentType)
		}

		searchedPart := "the body"
		if truncated {
			searchedPart = fmt.Sprintf("the first %d MiB of the body", maxBody>>20)
			r.AddFinding("Only %s was read.", searchedPart)
		}
		switch {
		case err != nil:
			return err
		case !bytes.Contains(text, []byte(p.text)):
			return fmt.Errorf("wrong text: %s does not contain %.80q", searchedPart, p.text)
		case p.pattern != nil && !p.pattern.Match(text):
			return fmt.Errorf("wrong text: %s does not match %.80q", searchedPart, p.pattern)
		case p.text != "" || p.pattern != nil:
			r.AddFinding("The body has the expected text.")
		}
		return nil
	})
}

func (p *prober) hasExpectedText(text []byte) bool {
	return bytes.Contains(text, []byte(p.text)) && (p.pattern == nil || p.pattern.Match(text))
}

// toUTF8 converts a page to UTF-8 from the character set that a browser would assume.
func toUTF8(page []byte, contentType string) []byte {
	encoding, _, _ := charset.DetermineEncoding(page, contentType)
	if decoded, err := encoding.NewDecoder().Bytes(page); err == nil {
		return decoded
	}
	return page
}
