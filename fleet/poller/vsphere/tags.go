package vsphere

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/fleet/poller/internal/cloud"
	"warren/fleet/poller/internal/server"

	"github.com/tidwall/gjson"
)

const (
	// noTags is the code of a server that has no tagging service.
	noTags = "no tags"
	// namesFor is how long the names of tags and categories are kept.
	namesFor = 10 * time.Minute
)

// tagging calls vCenter's tagging service, which has a login of its own.
type tagging struct {
	*cloud.Client
	url, user, password string
	login               login
	// finding is held while a tag is looked for, so that two orders do not both create it.
	finding sync.Mutex

	mu sync.Mutex
	// described are tags and categories by their path, as they were read since a time.
	described map[string]gjson.Result
	since     time.Time
}

type fields = map[string]any

func errNoTags() error {
	return &cloud.Refusal{Code: noTags, Why: "this server has no tags, which need a vCenter"}
}

// tagsOf gives the tags of machines, by their references.
func (c *center) tagsOf(ctx context.Context, ids []string) (map[string]map[string]string, error) {
	if content, err := c.services(ctx); err != nil || content.Text("about/apiType") != "VirtualCenter" {
		return nil, cmp.Or(err, errNoTags())
	}
	all, err := c.tags.attached(ctx, ids)
	if err != nil {
		return nil, err
	}
	out := make(map[string]map[string]string, len(ids))
	for _, id := range ids {
		out[id] = map[string]string{}
		for _, t := range all[id] {
			if before, several := out[id][t.category]; several {
				out[id][t.category] = cmp.Or(before, t.category) + ", " + t.name
			} else if t.name == t.category {
				out[id][t.category] = ""
			} else {
				out[id][t.category] = t.name
			}
		}
	}
	return out, nil
}

// send makes one call, which logs in where there is no token.
func (t *tagging) send(ctx context.Context, token, method, path string, body fields) (gjson.Result, error) {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // it has only texts
	}
	req, err := http.NewRequestWithContext(ctx, method, t.url+path, bytes.NewReader(encoded))
	if err != nil {
		return gjson.Result{}, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("vmware-use-header-authn", "true")
	if token == "" {
		req.SetBasicAuth(t.user, t.password)
	} else {
		req.Header.Set("vmware-api-session-id", token)
	}
	answer, err := t.Do(req)
	var parsed gjson.Result
	if json.Valid(answer.Body) { // which, unlike gjson, bounds the depth
		parsed = gjson.ParseBytes(answer.Body)
	}
	switch {
	case err != nil:
	case answer.Status == http.StatusOK && (parsed.IsObject() || len(answer.Body) == 0):
		return parsed.Get("value"), nil
	case answer.Status == http.StatusNotFound && token == "":
		err = errNoTags()
	case answer.Status == http.StatusUnauthorized && token == "":
		err = server.ErrRefused
	case answer.Status == http.StatusUnauthorized:
		err = &cloud.Refusal{Code: expired, Why: "the tagging service ends each login at once; check any proxy before it"}
	case answer.Status == http.StatusForbidden:
		err = cloud.Refuse("permission denied; give the user the privileges under vSphere Tagging, as a global permission")
	case answer.Status == http.StatusBadRequest, answer.Status == http.StatusNotFound:
		err = &cloud.Refusal{Why: "the tagging service refuses the call", Detail: t.Quote(parsed.Get("value.messages.0.default_message").Str)}
	default:
		err = answer.Unexpected("vCenter's tagging service")
	}
	return gjson.Result{}, err
}

// call makes a reading call below /tagging.
func (t *tagging) call(ctx context.Context, method, path string, body fields) (gjson.Result, error) {
	return cloud.RetryThrottled(ctx, func() (gjson.Result, error) { return t.once(ctx, method, path, body) })
}

// once makes a call below /tagging that is not repeated.
func (t *tagging) once(ctx context.Context, method, path string, body fields) (gjson.Result, error) {
	open := func() (string, error) {
		ctx, cancel := lasting(ctx)
		defer cancel()
		token, err := t.send(ctx, "", http.MethodPost, "/session", nil)
		if err == nil && token.Str == "" {
			err = cloud.Malformed(product)
		}
		return token.Str, err
	}
	return with(&t.login, open, func(token string) (gjson.Result, error) { return t.send(ctx, token, method, "/tagging"+path, body) })
}

func (t *tagging) logOut(ctx context.Context) {
	t.login.end(func(token string) error {
		_, err := t.send(ctx, token, http.MethodDelete, "/session", nil)
		return err
	})
}

// describe gives a "tag" or a "category".
func (t *tagging) describe(ctx context.Context, what, id string) (gjson.Result, error) {
	path := "/" + what + "/id:" + url.PathEscape(id)
	t.mu.Lock()
	if time.Since(t.since) > namesFor {
		t.described, t.since = map[string]gjson.Result{}, time.Now()
	}
	found, known := t.described[path]
	t.mu.Unlock()
	if known {
		return found, nil
	}
	found, err := t.call(ctx, http.MethodGet, path, nil)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.described[path] = found
	}
	return found, err
}

type tag struct{ id, category, name string }

func objectID(id string) fields { return fields{"type": vmType, "id": id} }

// attached gives the tags of machines, sorted by name.
func (t *tagging) attached(ctx context.Context, ids []string) (map[string][]tag, error) {
	out := map[string][]tag{}
	for some := range slices.Chunk(ids, 1000) {
		var objects []fields
		for _, id := range some {
			objects = append(objects, objectID(id))
		}
		found, err := t.call(ctx, http.MethodPost, "/tag-association?~action=list-attached-tags-on-objects", fields{"object_ids": objects})
		if err != nil {
			return nil, err
		}
		for _, object := range found.Array() {
			id := object.Get("object_id.id").Str
			for _, tagID := range object.Get("tag_ids").Array() {
				one, err := t.describe(ctx, "tag", tagID.Str)
				if err != nil {
					return nil, err
				}
				category, err := t.describe(ctx, "category", one.Get("category_id").Str)
				if err != nil {
					return nil, err
				}
				out[id] = append(out[id], tag{id: tagID.Str, category: category.Get("name").Str, name: one.Get("name").Str})
			}
			slices.SortFunc(out[id], func(a, b tag) int { return strings.Compare(a.name, b.name) })
		}
	}
	return out, nil
}

// change gives a machine one tag in each category of set, and none in those of remove.
func (t *tagging) change(ctx context.Context, id string, set map[string]string, remove []string) error {
	has, err := t.attached(ctx, []string{id})
	if err != nil {
		return err
	}
	associate := func(action, tagID string) error {
		_, err := t.once(ctx, http.MethodPost, "/tag-association/id:"+url.PathEscape(tagID)+"?~action="+action, fields{"object_id": objectID(id)})
		return err
	}
	wanted := map[string]string{}
	for category, value := range set { // before anything is detached, since this fails most often
		if wanted[category], err = t.find(ctx, category, cmp.Or(value, category)); err != nil {
			return err
		}
	}
	for _, old := range has[id] {
		if tagID, replaced := wanted[old.category]; tagID == old.id {
			delete(wanted, old.category)
			remove = append(slices.Clip(remove), old.category)
		} else if replaced || slices.Contains(remove, old.category) {
			if err := associate("detach", old.id); err != nil {
				return err
			}
		}
	}
	for _, category := range slices.Sorted(maps.Keys(wanted)) {
		if err := associate("attach", wanted[category]); err != nil {
			return err
		}
	}
	return nil
}

// find gives the ID of a tag, and creates it and its category where they are missing.
func (t *tagging) find(ctx context.Context, category, name string) (string, error) {
	t.finding.Lock()
	defer t.finding.Unlock()
	among := func(what string, ids gjson.Result, spec fields) (string, error) {
		for _, id := range ids.Array() {
			if found, err := t.describe(ctx, what, id.Str); err != nil || found.Get("name").Str == spec["name"] {
				return id.Str, err
			}
		}
		created, err := t.once(ctx, http.MethodPost, "/"+what, fields{"create_spec": spec})
		return created.Str, err
	}
	ids, err := t.call(ctx, http.MethodGet, "/category", nil)
	if err != nil {
		return "", err
	}
	categoryID, err := among("category", ids, fields{"name": category, "description": "", "cardinality": "SINGLE", "associable_types": []string{vmType}})
	if err != nil {
		return "", err
	}
	ids, err = t.call(ctx, http.MethodPost, "/tag/id:"+url.PathEscape(categoryID)+"?~action=list-tags-for-category", fields{"category_id": categoryID})
	if err != nil {
		return "", err
	}
	return among("tag", ids, fields{"name": name, "description": "", "category_id": categoryID})
}
