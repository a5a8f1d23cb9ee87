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

	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/server"

	"github.com/tidwall/gjson"
)

const (
	// codeNoTags is the code of the refusal by a server that has no tagging service.
	codeNoTags = "no tags"
	// keepNames is how long the names of tags and categories are kept.
	keepNames = 10 * time.Minute
)

// tagging calls vCenter's tagging service, which has a login of its own.
type tagging struct {
	*cloud.Client
	url, user, password string
	login               login
	// createMu is held while a tag is looked for, so that two orders do not both create it.
	createMu sync.Mutex

	mu sync.Mutex
	// cache holds the tags and categories that have been read since cachedSince, by their path.
	cache       map[string]gjson.Result
	cachedSince time.Time
}

// fields is a JSON object to send.
type fields = map[string]any

func errNoTags() error {
	return &cloud.Refusal{Code: codeNoTags, Why: "this server has no tags, which need a vCenter"}
}

// tagsOf returns the tags of machines by the machines' references. A machine's tags map each
// category to the names of its tags, joined by commas.
func (c *center) tagsOf(ctx context.Context, ids []string) (map[string]map[string]string, error) {
	if content, err := c.serviceContent(ctx); err != nil || content.Text("about/apiType") != "VirtualCenter" {
		return nil, cmp.Or(err, errNoTags())
	}
	all, err := c.tags.attached(ctx, ids)
	if err != nil {
		return nil, err
	}
	tags := make(map[string]map[string]string, len(ids))
	for _, id := range ids {
		tags[id] = map[string]string{}
		for _, t := range all[id] {
			if before, several := tags[id][t.category]; several {
				tags[id][t.category] = cmp.Or(before, t.category) + ", " + t.name
			} else if t.name == t.category {
				tags[id][t.category] = ""
			} else {
				tags[id][t.category] = t.name
			}
		}
	}
	return tags, nil
}

// send makes one call. Without a token it sends the user name and the password, which is how to log
// in.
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
	if json.Valid(answer.Body) { // unlike gjson, this bounds the depth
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
		err = &cloud.Refusal{Code: codeExpired, Why: "the tagging service ends each login at once; check any proxy before it"}
	case answer.Status == http.StatusForbidden:
		err = cloud.Refuse("permission denied; give the user the privileges under vSphere Tagging, as a global permission")
	case answer.Status == http.StatusBadRequest, answer.Status == http.StatusNotFound:
		err = &cloud.Refusal{Why: "the tagging service refuses the call", Detail: t.Quote(parsed.Get("value.messages.0.default_message").Str)}
	default:
		err = answer.Unexpected("vCenter's tagging service")
	}
	return gjson.Result{}, err
}

// read makes a reading call below /tagging, which is repeated while it is throttled.
func (t *tagging) read(ctx context.Context, method, path string, body fields) (gjson.Result, error) {
	return cloud.RetryThrottled(ctx, func() (gjson.Result, error) { return t.call(ctx, method, path, body) })
}

// call makes a call below /tagging. It repeats it only after the login has expired.
func (t *tagging) call(ctx context.Context, method, path string, body fields) (gjson.Result, error) {
	logIn := func() (string, error) {
		ctx, cancel := withOvertime(ctx)
		defer cancel()
		token, err := t.send(ctx, "", http.MethodPost, "/session", nil)
		if err == nil && token.Str == "" {
			err = cloud.Malformed(product)
		}
		return token.Str, err
	}
	return withLogin(&t.login, logIn, func(token string) (gjson.Result, error) { return t.send(ctx, token, method, "/tagging"+path, body) })
}

func (t *tagging) logOut(ctx context.Context) {
	t.login.end(func(token string) error {
		_, err := t.send(ctx, token, http.MethodDelete, "/session", nil)
		return err
	})
}

// describe returns a tag or a category, from the cache if it can. what is "tag" or "category".
func (t *tagging) describe(ctx context.Context, what, id string) (gjson.Result, error) {
	path := "/" + what + "/id:" + url.PathEscape(id)
	t.mu.Lock()
	if time.Since(t.cachedSince) > keepNames {
		t.cache = map[string]gjson.Result{}
		t.cachedSince = time.Now()
	}
	found, known := t.cache[path]
	t.mu.Unlock()
	if known {
		return found, nil
	}
	found, err := t.read(ctx, http.MethodGet, path, nil)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.cache[path] = found
	}
	return found, err
}

type tag struct{ id, category, name string }

func objectID(id string) fields { return fields{"type": vmType, "id": id} }

// attached returns the tags of machines by the machines' references, sorted by name.
func (t *tagging) attached(ctx context.Context, ids []string) (map[string][]tag, error) {
	byMachine := map[string][]tag{}
	for batch := range slices.Chunk(ids, 1000) {
		var objects []fields
		for _, id := range batch {
			objects = append(objects, objectID(id))
		}
		found, err := t.read(ctx, http.MethodPost, "/tag-association?~action=list-attached-tags-on-objects", fields{"object_ids": objects})
		if err != nil {
			return nil, err
		}
		for _, object := range found.Array() {
			id := object.Get("object_id.id").Str
			for _, tagID := range object.Get("tag_ids").Array() {
				described, err := t.describe(ctx, "tag", tagID.Str)
				if err != nil {
					return nil, err
				}
				category, err := t.describe(ctx, "category", described.Get("category_id").Str)
				if err != nil {
					return nil, err
				}
				byMachine[id] = append(byMachine[id], tag{id: tagID.Str, category: category.Get("name").Str, name: described.Get("name").Str})
			}
			slices.SortFunc(byMachine[id], func(a, b tag) int { return strings.Compare(a.name, b.name) })
		}
	}
	return byMachine, nil
}

// change gives a machine exactly one tag in each category of set, and none in the categories of
// remove.
func (t *tagging) change(ctx context.Context, id string, set map[string]string, remove []string) error {
	attached, err := t.attached(ctx, []string{id})
	if err != nil {
		return err
	}
	associate := func(action, tagID string) error {
		_, err := t.call(ctx, http.MethodPost, "/tag-association/id:"+url.PathEscape(tagID)+"?~action="+action, fields{"object_id": objectID(id)})
		return err
	}
	wanted := map[string]string{}
	for category, value := range set { // before anything is detached, since this step fails most often
		if wanted[category], err = t.findOrCreate(ctx, category, cmp.Or(value, category)); err != nil {
			return err
		}
	}
	for _, old := range attached[id] {
		if tagID, replaced := wanted[old.category]; tagID == old.id { // it is attached already, so only the category's other tags have to go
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

// findOrCreate returns the ID of a tag, and creates the tag and its category if they are missing.
func (t *tagging) findOrCreate(ctx context.Context, category, name string) (string, error) {
	t.createMu.Lock()
	defer t.createMu.Unlock()
	findOrCreateAmong := func(what string, ids gjson.Result, spec fields) (string, error) {
		for _, id := range ids.Array() {
			if found, err := t.describe(ctx, what, id.Str); err != nil || found.Get("name").Str == spec["name"] {
				return id.Str, err
			}
		}
		created, err := t.call(ctx, http.MethodPost, "/"+what, fields{"create_spec": spec})
		return created.Str, err
	}
	ids, err := t.read(ctx, http.MethodGet, "/category", nil)
	if err != nil {
		return "", err
	}
	categoryID, err := findOrCreateAmong("category", ids, fields{"name": category, "description": "", "cardinality": "SINGLE", "associable_types": []string{vmType}})
	if err != nil {
		return "", err
	}
	ids, err = t.read(ctx, http.MethodPost, "/tag/id:"+url.PathEscape(categoryID)+"?~action=list-tags-for-category", fields{"category_id": categoryID})
	if err != nil {
		return "", err
	}
	return findOrCreateAmong("tag", ids, fields{"name": name, "description": "", "category_id": categoryID})
}
