package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"warren/internal/destination"
	"warren/programs/telemetry/internal/outbound"
)

// endpoint is an HTTP URL with an optional bearer token. Everything but the URL's scheme and host
// is treated as secret.
type endpoint struct {
	url, token string
}

// parseEndpoint parses a URL. Only its scheme and host are shown in the redacted file.
func (p *parser) parseEndpoint(n *yaml.Node) *endpoint {
	e := &endpoint{url: strings.TrimSpace(p.parseSecret(n))}
	u, err := destination.ParseURL(e.url)
	switch {
	case err != nil:
		p.addError(n.Line, "%v", err)
	case strings.TrimSuffix(e.url, "/") == u.Scheme+"://"+u.Host:
		p.redactions[n] = e.url
	default:
		p.redactions[n] = u.Scheme + "://" + u.Host + "/" + hiddenSecret
	}
	return e
}

// newHTTPClient returns a client that keeps no idle connections, because messages are rare.
func newHTTPClient() *http.Client { return outbound.Client(sendTimeout, 0) }

// maxResponseBytes is how much of a response body is read.
const maxResponseBytes = 1 << 20

type jsonObject = map[string]any

// doRequest sends body as JSON, and copies the response body to response. Either may be nil. Any
// status but 2xx is an error.
func (e *endpoint) doRequest(ctx context.Context, method string, header http.Header, body any, response io.Writer) (err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return err
		}
	}

	req, err := http.NewRequestWithContext(ctx, method, e.url, bytes.NewReader(encoded))
	if err != nil {
		return scrubError(err)
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", "warren")
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if e.token != "" {
		req.Header.Set("Authorization", "Bearer "+e.token)
	}

	resp, err := newHTTPClient().Do(req)
	if err != nil {
		return scrubError(err, e.token)
	}
	defer resp.Body.Close()

	if response != nil {
		_, err = io.Copy(response, io.LimitReader(resp.Body, maxResponseBytes))
	}
	if resp.StatusCode/100 != 2 {
		return &failure{
			reason:     fmt.Sprintf("%s answered %d %s", req.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode)),
			retryAfter: outbound.RetryAfter(resp.Header),
		}
	}
	return scrubError(err, e.token)
}

func (e *endpoint) postWithKey(ctx context.Context, idempotencyKey string, body any) error {
	return e.doRequest(ctx, http.MethodPost, http.Header{"Idempotency-Key": {idempotencyKey}}, body, nil)
}

// roundTrip sends a request and returns the response body, even if there is also an error.
func (e *endpoint) roundTrip(ctx context.Context, method string, body any) ([]byte, error) {
	var response bytes.Buffer
	err := e.doRequest(ctx, method, nil, body, &response)
	return response.Bytes(), err
}

// webhook posts version 4 of Alertmanager's webhook body, extended by IDs and by the reason why an
// alert ended.
type webhook struct{ *endpoint }

type webhookBody struct {
	ID                string            `json:"id"`
	Version           string            `json:"version"`
	GroupKey          string            `json:"groupKey"`
	TruncatedAlerts   int               `json:"truncatedAlerts"`
	Status            string            `json:"status"`
	Receiver          string            `json:"receiver"`
	GroupLabels       map[string]string `json:"groupLabels"`
	CommonLabels      map[string]string `json:"commonLabels"`
	CommonAnnotations map[string]string `json:"commonAnnotations"`
	ExternalURL       string            `json:"externalURL"`
	Alerts            []webhookAlert    `json:"alerts"`
	ResolvedReason    string            `json:"resolved_reason"`
}

type webhookAlert struct {
	ID             string            `json:"id"`
	Status         string            `json:"status"`
	Labels         map[string]string `json:"labels"`
	Annotations    map[string]string `json:"annotations"`
	StartsAt       time.Time         `json:"startsAt"`
	EndsAt         time.Time         `json:"endsAt"`
	GeneratorURL   string            `json:"generatorURL"`
	Fingerprint    string            `json:"fingerprint"`
	ResolvedReason string            `json:"resolved_reason"`
}

const maxWebhookAlerts = 500

func (w webhook) send(ctx context.Context, m *message) error {
	body := webhookBody{
		ID: m.id, Version: "4", Status: m.status(), Receiver: m.receiver, GroupLabels: map[string]string{}, ResolvedReason: m.alerts[0].Reason,
		CommonLabels: maps.Clone(m.alerts[0].Labels), CommonAnnotations: maps.Clone(m.alerts[0].Annotations),
		ExternalURL: string(m.console), // Templates written for Alertmanager append a page to ExternalURL.
	}

	var ids []string
	for _, a := range m.alerts {
		ids = append(ids, a.ID)
		maps.DeleteFunc(body.CommonLabels, func(k, v string) bool { return a.Labels[k] != v })
		maps.DeleteFunc(body.CommonAnnotations, func(k, v string) bool { return a.Annotations[k] != v })
		if len(body.Alerts) == maxWebhookAlerts {
			body.TruncatedAlerts++
			continue
		}
		body.Alerts = append(body.Alerts, webhookAlert{
			ID: a.ID, Fingerprint: a.ID, Status: m.status(), ResolvedReason: a.Reason,
			Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.Start, EndsAt: a.End, GeneratorURL: m.console.alertLink(a.ID),
		})
	}

	body.GroupKey = digest(ids...)
	return w.postWithKey(ctx, m.id, body)
}

// teams posts an Adaptive Card to a Microsoft Teams workflow. shoutrrr supports only the older
// Office 365 connectors.
type teams struct{ *endpoint }

func (t teams) send(ctx context.Context, m *message) error {
	if m.ticket != nil {
		m = m.withoutMarkup()
	}

	var blocks []jsonObject
	for line := range strings.FieldsFuncSeq(m.subjectLine()+"\n"+m.withoutLinks().formatBody(maxChatText), func(r rune) bool { return r == '\n' }) {
		// A TextRun, unlike a TextBlock, is not read as Markdown.
		blocks = append(blocks, jsonObject{"type": "RichTextBlock", "inlines": []jsonObject{{"type": "TextRun", "text": line}}})
	}

	card := jsonObject{"type": "AdaptiveCard", "version": "1.2", "body": blocks}
	if m.console != "" {
		card["actions"] = []jsonObject{{"type": "Action.OpenUrl", "title": m.language.translate("Open in the console"), "url": m.consoleLink()}}
	}
	return t.postWithKey(ctx, m.id, jsonObject{"type": "message", "attachments": []jsonObject{{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content":     card,
	}}})
}

// heartbeatSender sends a heartbeat, which is a GET request without any content.
type heartbeatSender struct{ *endpoint }

func (p heartbeatSender) send(ctx context.Context, _ *message) error {
	return p.doRequest(ctx, http.MethodGet, nil, nil, nil)
}
