package proxmox

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"warren/programs/poller/internal/cloud"

	"github.com/tidwall/gjson"
)

const product = "Proxmox VE"

// The codes of this package's refusals.
const (
	codeDenied = "denied"
	codeFailed = "failed"
)

// readToken finds a token's ID and secret in what people paste: the header, ID=SECRET, both on
// lines of their own, the table or JSON that pveum prints, or only the secret beside --username.
func readToken(pasted, username string) (id, secret string, _ error) {
	idPattern := regexp.MustCompile(`[^\s"'=:/|│\x{feff}]+@[A-Za-z][\w.-]*![A-Za-z][\w.-]*`)
	pasted = strings.ReplaceAll(strings.TrimPrefix(pasted, "\ufeff"), "PVEAPIToken=", "")
	id = cmp.Or(idPattern.FindString(pasted), idPattern.FindString(username))
	rest := idPattern.ReplaceAllString(pasted, "")
	uuid := regexp.MustCompile(`(?i)\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b`).FindString(rest)
	secret = cmp.Or(uuid, strings.Trim(rest, "=:\"' \t\r\n"))
	if id == "" || secret == "" || strings.ContainsFunc(id+secret, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return "", "", errors.New("the secret is not an API token; write it as USER@REALM!NAME=SECRET, or give USER@REALM!NAME as --username")
	}
	return id, secret, nil
}

// api calls one cluster.
type api struct {
	*cloud.Client
	base, authorization string
}

// call makes a call once, and returns the answer's data.
func (a *api) call(ctx context.Context, method, path string, form url.Values) (gjson.Result, error) {
	req, err := http.NewRequestWithContext(ctx, method, a.base+path, strings.NewReader(form.Encode()))
	if err != nil {
		return gjson.Result{}, err
	}
	req.Header.Set("Authorization", a.authorization)
	if method != http.MethodGet {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	answer, err := a.Do(req)
	if err != nil {
		return gjson.Result{}, err
	}
	var body gjson.Result
	if json.Valid(answer.Body) { // unlike gjson, this bounds the depth
		body = gjson.ParseBytes(answer.Body)
	}
	message := cmp.Or(body.Get("message").Str, answer.Reason)
	detail := a.Quote(message + " " + body.Get("errors").Raw)
	// A 500 is a refusal where it gives a reason, unless that is a timeout.
	refuses := message != http.StatusText(answer.Status) && !strings.Contains(message, "got timeout")
	switch data := body.Get("data"); {
	case answer.Status == http.StatusOK && data.Exists():
		return data, nil
	case answer.Status == http.StatusUnauthorized:
		err = cloud.Refuse("the API token is wrong, has expired or was removed; give a new one with warren sources set --secret-file")
	case answer.Status == http.StatusForbidden:
		err = &cloud.Refusal{Code: codeDenied, Why: "permission denied; give the privilege to both the API token and its user", Detail: detail}
	case answer.Status == http.StatusBadRequest, answer.Status == http.StatusInternalServerError && data.Exists() && refuses:
		err = &cloud.Refusal{Code: codeFailed, Why: fmt.Sprintf("%s refuses the call with the status %d; its system log says why", product, answer.Status), Detail: detail}
	case answer.Status >= 595: // Proxmox's own statuses for a call that it passes on to another node
		err = errors.New("the guest's node does not answer; check the cluster")
	default:
		err = answer.Unexpected(product)
	}
	return gjson.Result{}, err
}

// get makes a reading call, which is repeated while it is throttled.
func (a *api) get(ctx context.Context, path string) (gjson.Result, error) {
	return cloud.RetryThrottled(ctx, func() (gjson.Result, error) { return a.call(ctx, http.MethodGet, path, nil) })
}

// parseProperties parses a setting such as "virtio=BC:24:11:00:00:01,bridge=vmbr0". A value without
// a name is stored under defaultName.
func parseProperties(setting, defaultName string) map[string]string {
	values := map[string]string{}
	for part := range strings.SplitSeq(setting, ",") {
		if name, value, named := strings.Cut(part, "="); named {
			values[name] = value
		} else {
			values[defaultName] = part
		}
	}
	return values
}
