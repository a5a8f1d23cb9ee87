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
	// codeNoTags is the cloud.Refusal.Code for a server that has no tagging service.
	codeNoTags = "no tags"
	// cacheLifetime is how long the names of tags and categories are cached.
	cacheLifetime = 10 * time.Minute
)

// taggingClient calls vCenter's tagging service, which has a login of its own.
type taggingClient struct {
	*cloud.Client
	url, user, password string
	login               sharedLogin
	// createMu is held during findOrCreateTag, so that two orders do not both create the same tag.
	createMu sync.Mutex

	mu sync.Mutex
	// cache holds the tags and categories that have been read since cachedSince, by their path.
	cache       map[string]gjson.Result
	cachedSince time.Time
}

// jsonObject is the body of a request, or a part of it.
type jsonObject = map[string]any

func errNoTags() error {
	return &cloud.Refusal{Code: codeNoTags, Message: "this server has no tags, which need a vCenter"}
}

// readTags returns the tags of machines by the machines' references. A machine's tags map each
// category to the names of its tags, joined by commas. The value is empty if the category's only
// tag has the category's name.
func (p *provider) readTags(ctx context.Context, ids []string) (map[string]map[string]string, error) {
	if content, err := p.serviceContent(ctx); err != nil || content.Text("about/apiType") != "VirtualCenter" {
		return nil, cmp.Or(err, errNoTags())
	}
	attached, err := p.tags.listAttachedTags(ctx, ids)
	if err != nil {
		return nil, err
	}

	tags := make(map[string]map[string]string, len(ids))
	for _, id := range ids {
		tags[id] = map[string]string{}
		for _, t := range attached[id] {
			if names, hasOther := tags[id][t.category]; hasOther {
				tags[id][t.category] = cmp.Or(names, t.category) + ", " + t.name
			} else if t.name == t.category {
				tags[id][t.category] = ""
			} else {
				tags[id][t.category] = t.name
			}
		}
	}
	return tags, nil
}

// sendRequest makes one HTTP request. If token is empty, it sends the user name and the password
// instead, which logs in.
func (t *taggingClient) sendRequest(ctx context.Context, token, method, path string, body jsonObject) (gjson.Result, error) {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) // this cannot fail, since body holds only strings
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

	response, err := t.Do(req)
	var parsed gjson.Result
	if json.Valid(response.Body) { // unlike gjson, json.Valid limits the nesting depth
		parsed = gjson.ParseBytes(response.Body)
	}
	switch {
	case err != nil:
	case response.Status == http.StatusOK && (parsed.IsObject() || len(response.Body) == 0):
		return parsed.Get("value"), nil
	case response.Status == http.StatusNotFound && token == "":
		err = errNoTags()
	case response.Status == http.StatusUnauthorized && token == "":
		err = server.ErrRefused
	case response.Status == http.StatusUnauthorized:
		err = &cloud.Refusal{Code: codeLoginExpired, Message: "the tagging service ends each login at once; check any proxy before it"}
	case response.Status == http.StatusForbidden:
		err = cloud.Refuse("permission denied; give the user the privileges under vSphere Tagging, as a global permission")
	case response.Status == http.StatusBadRequest, response.Status == http.StatusNotFound:
		err = &cloud.Refusal{Message: "the tagging service refuses the call", Detail: t.Sanitise(parsed.Get("value.messages.0.default_message").Str)}
	default:
		err = response.UnexpectedError("vCenter's tagging service")
	}
	return gjson.Result{}, err
}

// callWithRetry makes a read-only call below /tagging, and repeats it while it is throttled.
func (t *taggingClient) callWithRetry(ctx context.Context, method, path string, body jsonObject) (gjson.Result, error) {
	return cloud.RetryThrottled(ctx, func() (gjson.Result, error) { return t.call(ctx, method, path, body) })
}

// call makes a call below /tagging. It repeats the call only if the login has expired.
func (t *taggingClient) call(ctx context.Context, method, path string, body jsonObject) (gjson.Result, error) {
	logIn := func() (string, error) {
		ctx, cancel := withLoginGrace(ctx)
		defer cancel()
		token, err := t.sendRequest(ctx, "", http.MethodPost, "/session", nil)
		if err == nil && token.Str == "" {
			err = cloud.MalformedError(product)
		}
		return token.Str, err
	}
	return withLogin(&t.login, logIn, func(token string) (gjson.Result, error) {
		return t.sendRequest(ctx, token, method, "/tagging"+path, body)
	})
}

func (t *taggingClient) logOut(ctx context.Context) {
	t.login.endSession(func(token string) error {
		_, err := t.sendRequest(ctx, token, http.MethodDelete, "/session", nil)
		return err
	})
}

// lookUpByID returns a tag or a category, from the cache if it can. resource is "tag" or
// "category".
func (t *taggingClient) lookUpByID(ctx context.Context, resource, id string) (gjson.Result, error) {
	path := "/" + resource + "/id:" + url.PathEscape(id)

	t.mu.Lock()
	if time.Since(t.cachedSince) > cacheLifetime {
		t.cache = map[string]gjson.Result{}
		t.cachedSince = time.Now()
	}
	found, known := t.cache[path]
	t.mu.Unlock()
	if known {
		return found, nil
	}

	found, err := t.callWithRetry(ctx, http.MethodGet, path, nil)
	if err == nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.cache[path] = found
	}
	return found, err
}

type tag struct{ id, category, name string }

func objectID(id string) jsonObject { return jsonObject{"type": vmType, "id": id} }

// listAttachedTags returns the tags of machines by the machines' references. Each list is sorted by
// name.
func (t *taggingClient) listAttachedTags(ctx context.Context, ids []string) (map[string][]tag, error) {
	byMachine := map[string][]tag{}
	for batch := range slices.Chunk(ids, 1000) {
		var objects []jsonObject
		for _, id := range batch {
			objects = append(objects, objectID(id))
		}
		found, err := t.callWithRetry(ctx, http.MethodPost, "/tag-association?~action=list-attached-tags-on-objects", jsonObject{"object_ids": objects})
		if err != nil {
			return nil, err
		}

		for _, object := range found.Array() {
			id := object.Get("object_id.id").Str
			for _, tagID := range object.Get("tag_ids").Array() {
				tagDetails, err := t.lookUpByID(ctx, "tag", tagID.Str)
				if err != nil {
					return nil, err
				}
				category, err := t.lookUpByID(ctx, "category", tagDetails.Get("category_id").Str)
				if err != nil {
					return nil, err
				}
				byMachine[id] = append(byMachine[id], tag{id: tagID.Str, category: category.Get("name").Str, name: tagDetails.Get("name").Str})
			}
			slices.SortFunc(byMachine[id], func(a, b tag) int { return strings.Compare(a.name, b.name) })
		}
	}
	return byMachine, nil
}

// changeTags gives a machine exactly one tag in each category of set, and none in the categories of
// remove.
func (t *taggingClient) changeTags(ctx context.Context, id string, set map[string]string, remove []string) error {
	attached, err := t.listAttachedTags(ctx, []string{id})
	if err != nil {
		return err
	}

	associate := func(action, tagID string) error {
		_, err := t.call(ctx, http.MethodPost, "/tag-association/id:"+url.PathEscape(tagID)+"?~action="+action, jsonObject{"object_id": objectID(id)})
		return err
	}

	// Find or create the new tags before anything is detached, since this step fails most often.
	// toAttach maps a category to the ID of its new tag.
	toAttach := map[string]string{}
	for category, value := range set {
		if toAttach[category], err = t.findOrCreateTag(ctx, category, cmp.Or(value, category)); err != nil {
			return err
		}
	}

	for _, old := range attached[id] {
		// If the wanted tag is attached already, only the category's other tags have to go.
		if tagID, replaced := toAttach[old.category]; tagID == old.id {
			delete(toAttach, old.category)
			remove = append(slices.Clip(remove), old.category)
		} else if replaced || slices.Contains(remove, old.category) {
			if err := associate("detach", old.id); err != nil {
				return err
			}
		}
	}

	for _, category := range slices.Sorted(maps.Keys(toAttach)) {
		if err := associate("attach", toAttach[category]); err != nil {
			return err
		}
	}
	return nil
}

// findOrCreateTag returns the ID of a tag, and creates the tag and its category if they are
// missing.
func (t *taggingClient) findOrCreateTag(ctx context.Context, category, name string) (string, error) {
	t.createMu.Lock()
	defer t.createMu.Unlock()

	findOrCreateAmong := func(resource string, ids gjson.Result, spec jsonObject) (string, error) {
		for _, id := range ids.Array() {
			if found, err := t.lookUpByID(ctx, resource, id.Str); err != nil || found.Get("name").Str == spec["name"] {
				return id.Str, err
			}
		}
		created, err := t.call(ctx, http.MethodPost, "/"+resource, jsonObject{"create_spec": spec})
		return created.Str, err
	}

	ids, err := t.callWithRetry(ctx, http.MethodGet, "/category", nil)
	if err != nil {
		return "", err
	}
	categoryID, err := findOrCreateAmong("category", ids, jsonObject{"name": category, "description": "", "cardinality": "SINGLE", "associable_types": []string{vmType}})
	if err != nil {
		return "", err
	}

	ids, err = t.callWithRetry(ctx, http.MethodPost, "/tag/id:"+url.PathEscape(categoryID)+"?~action=list-tags-for-category", jsonObject{"category_id": categoryID})
	if err != nil {
		return "", err
	}
	return findOrCreateAmong("tag", ids, jsonObject{"name": name, "description": "", "category_id": categoryID})
}
