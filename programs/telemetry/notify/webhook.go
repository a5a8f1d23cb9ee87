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

// endpoint is an HTTP address. All of it but the host counts as secret.
type endpoint struct {
	url, token string
}

func (p *parser) endpoint(n *yaml.Node) *endpoint {
	e := &endpoint{url: strings.TrimSpace(p.secret(n))}
	u, err := destination.ParseURL(e.url)
	switch {
	case err != nil:
		p.fail(n.Line, "%v", err)
	case strings.TrimSuffix(e.url, "/") == u.Scheme+"://"+u.Host:
		p.secrets[n] = e.url
	default:
		p.secrets[n] = u.Scheme + "://" + u.Host + "/" + hidden
	}
	return e
}

// newClient keeps no connections, as messages are rare.
func newClient() *http.Client { return outbound.Client(sendTimeout, 0) }

// maxAnswer is how much of an answer is read.
const maxAnswer = 1 << 20

// object is a JSON object.
type object = map[string]any

// request sends body as JSON unless it is nil, and copies the answer to a writer
// unless that is nil. Any status but 2xx is an error.
func (e *endpoint) request(ctx context.Context, method string, header http.Header, body any, answer io.Writer) (err error) {
	var encoded []byte
	if body != nil {
		if encoded, err = json.Marshal(body); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, e.url, bytes.NewReader(encoded))
	if err != nil {
		return scrub(err)
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", "warren")
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if e.token != "" {
		req.Header.Set("Authorization", "Bearer "+e.token)
	}
	resp, err := newClient().Do(req)
	if err != nil {
		return scrub(err, e.token)
	}
	defer resp.Body.Close()
	if answer != nil {
		_, err = io.Copy(answer, io.LimitReader(resp.Body, maxAnswer))
	}
	if resp.StatusCode/100 != 2 {
		return &failure{
			reason: fmt.Sprintf("%s answered %d %s", req.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode)),
			wait:   outbound.RetryAfter(resp.Header),
		}
	}
	return scrub(err, e.token)
}

func (e *endpoint) post(ctx context.Context, id string, body any) error {
	return e.request(ctx, http.MethodPost, http.Header{"Idempotency-Key": {id}}, body, nil)
}

// call returns the answer, also along with an error.
func (e *endpoint) call(ctx context.Context, method string, body any) ([]byte, error) {
	var answer bytes.Buffer
	err := e.request(ctx, method, nil, body, &answer)
	return answer.Bytes(), err
}

// webhook posts version 4 of Alertmanager's webhook body, with ids and the reason
// of an end added.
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
		ExternalURL: string(m.console), // Templates written for Alertmanager append the page to it.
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
			Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.Start, EndsAt: a.End, GeneratorURL: m.console.alert(a.ID),
		})
	}
	body.GroupKey = digest(ids...)
	return w.post(ctx, m.id, body)
}

// teams posts an Adaptive Card to a Microsoft Teams workflow. shoutrrr knows only
// the older Office 365 connectors.
type teams struct{ *endpoint }

func (t teams) send(ctx context.Context, m *message) error {
	if m.ticket != nil {
		m = m.withoutMarkup()
	}

	var blocks []object
	for line := range strings.FieldsFuncSeq(m.subject()+"\n"+m.withoutLinks().text(maxChatText), func(r rune) bool { return r == '\n' }) {
		// A TextRun, unlike a TextBlock, is not read as Markdown.
		blocks = append(blocks, object{"type": "RichTextBlock", "inlines": []object{{"type": "TextRun", "text": line}}})
	}
	card := object{"type": "AdaptiveCard", "version": "1.2", "body": blocks}
	if m.console != "" {
		card["actions"] = []object{{"type": "Action.OpenUrl", "title": m.language.word("Open in the console"), "url": m.link()}}
	}
	return t.post(ctx, m.id, object{"type": "message", "attachments": []object{{
		"contentType": "application/vnd.microsoft.card.adaptive",
		"content":     card,
	}}})
}

// ping is the heartbeat's sender: the request is all there is to say.
type ping struct{ *endpoint }

func (p ping) send(ctx context.Context, _ *message) error {
	return p.request(ctx, http.MethodGet, nil, nil, nil)
}
