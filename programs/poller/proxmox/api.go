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

// The values of cloud.Refusal.Code in this package.
const (
	codeDenied = "denied"
	codeFailed = "failed"
)

// parseToken finds an API token's ID and secret in the text that a user has pasted. It accepts the
// Authorization header, ID=SECRET, the two on separate lines, the table or JSON that pveum prints,
// or the secret alone if username holds the ID.
func parseToken(pasted, username string) (id, secret string, _ error) {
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

// api is a client for the REST API of one cluster.
type api struct {
	*cloud.Client
	baseURL, authorization string
}

// call makes a call once, and returns the member "data" of the response.
func (a *api) call(ctx context.Context, method, path string, form url.Values) (gjson.Result, error) {
	req, err := http.NewRequestWithContext(ctx, method, a.baseURL+path, strings.NewReader(form.Encode()))
	if err != nil {
		return gjson.Result{}, err
	}
	req.Header.Set("Authorization", a.authorization)
	if method != http.MethodGet {
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}

	response, err := a.Do(req)
	if err != nil {
		return gjson.Result{}, err
	}

	var body gjson.Result
	if json.Valid(response.Body) { // unlike gjson, json.Valid limits the nesting depth
		body = gjson.ParseBytes(response.Body)
	}
	message := cmp.Or(body.Get("message").Str, response.Reason)
	detail := a.Sanitise(message + " " + body.Get("errors").Raw)

	// The status 500 counts as a refusal if it comes with a reason other than a timeout.
	givesReason := message != http.StatusText(response.Status) && !strings.Contains(message, "got timeout")
	switch data := body.Get("data"); {
	case response.Status == http.StatusOK && data.Exists():
		return data, nil
	case response.Status == http.StatusUnauthorized:
		err = cloud.Refuse("the API token is wrong, has expired or was removed; give a new one with warren sources set --secret-file")
	case response.Status == http.StatusForbidden:
		err = &cloud.Refusal{Code: codeDenied, Message: "permission denied; give the privilege to both the API token and its user", Detail: detail}
	case response.Status == http.StatusBadRequest, response.Status == http.StatusInternalServerError && data.Exists() && givesReason:
		err = &cloud.Refusal{Code: codeFailed, Message: fmt.Sprintf("%s refuses the call with the status %d; its system log says why", product, response.Status), Detail: detail}
	case response.Status >= 595:
		// Proxmox uses these statuses when a call that it passes on to another node fails.
		err = errors.New("the guest's node does not answer; check the cluster")
	default:
		err = response.UnexpectedError(product)
	}
	return gjson.Result{}, err
}

// get makes a read-only call, and repeats it while it is throttled.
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
