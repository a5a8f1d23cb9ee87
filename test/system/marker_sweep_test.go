//go:build linux

package system

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"warren/feature"
	"warren/node/client"
	"warren/node/host/hosttest"
)

// unswept are the only procedures that are not called.
var unswept = map[string]bool{
	// These replicate the trust log, which every member verifies whole.
	"/warren.v1.ControllerService/Follow": true,
	"/warren.v1.NewsService/Newer":        true,
	// It stops the node, and its answer has no field.
	"/warren.v1.NodeService/Down": true,
}

// procedures are all that the program has a schema for. Importing the features registers them.
func procedures() map[string]protoreflect.MethodDescriptor {
	all := map[string]protoreflect.MethodDescriptor{}
	protoregistry.GlobalFiles.RangeFiles(func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				m := s.Methods().Get(j)
				if path := fmt.Sprintf("/%s/%s", s.FullName(), m.Name()); strings.HasPrefix(path, "/warren.") && !unswept[path] {
					all[path] = m
				}
			}
		}
		return true
	})
	return all
}

// plainPaths are the routes that features mount without a schema, with those of Prometheus' API
// for its folder.
func plainPaths() (paths []string) {
	everything := url.Values{"query": {`{__name__=~"warren_.+|ALERTS"}`}, "match[]": {`{__name__=~".+"}`}}.Encode()
	for _, f := range feature.All() {
		if f.Local == nil {
			continue
		}
		for _, r := range f.Local(hosttest.Local()) {
			switch path := r.Path[strings.Index(r.Path, "/"):]; {
			case path == "/api/v1/":
				for _, name := range []string{"query", "series", "labels", "label/device/values", "label/customer/values", "label/site/values", "label/tags/values"} {
					paths = append(paths, path+name+"?"+everything, path+name)
				}
				paths = append(paths, path+"rules", path+"alerts", path+"metadata", path+"status/tsdb", path+"label/__name__/values")
			case !strings.HasPrefix(path, "/warren."):
				paths = append(paths, path+"?"+everything)
			}
		}
	}
	return paths
}

// words are what the text fields of requests are filled with: any for all fields, and the others
// for the fields of that name in its place.
type words struct {
	any    []string
	byName map[string][]string
	// forReal leaves dry runs switched off.
	forReal bool
}

// A sweep must not lock a key.
var secretField = regexp.MustCompile("passphrase|password|secret")

// requests are the empty one, and one for each word in each text field, down to the fields of
// fields. Every switch is off but for dry runs, and for those that ask for more of an answer.
func (w words) requests(of protoreflect.MessageDescriptor, depth int) (all []proto.Message) {
	blank := dynamicpb.NewMessage(of)
	for _, name := range []protoreflect.Name{"dry_run", "output", "details", "json", "all", "many_devices", "extended_schedules"} {
		if f := of.Fields().ByName(name); f != nil && f.Kind() == protoreflect.BoolKind && !f.IsList() {
			blank.Set(f, protoreflect.ValueOfBool(name != "dry_run" || !w.forReal))
		}
	}
	all = append(all, blank)
	for i := range of.Fields().Len() {
		f := of.Fields().Get(i)
		var values []protoreflect.Value
		list, named := w.byName[string(f.Name())]
		switch {
		case f.IsMap() || secretField.MatchString(string(f.Name())):
		case f.Kind() == protoreflect.StringKind:
			if !named {
				list = w.any
			}
			for _, word := range list {
				values = append(values, protoreflect.ValueOfString(word))
			}
		case f.Kind() == protoreflect.MessageKind && f.ContainingOneof() == nil && depth == 0 && len(w.any) > 0:
			for _, inner := range w.requests(f.Message(), depth+1) {
				values = append(values, protoreflect.ValueOfMessage(inner.ProtoReflect()))
			}
		case f.Kind() == protoreflect.EnumKind && len(w.any) > 0:
			for j := 1; j < f.Enum().Values().Len(); j++ {
				values = append(values, protoreflect.ValueOfEnum(f.Enum().Values().Get(j).Number()))
			}
		}
		for _, v := range values {
			m := proto.Clone(blank).ProtoReflect()
			if f.IsList() {
				m.Mutable(f).List().Append(v)
			} else {
				m.Set(f, v)
			}
			all = append(all, m.Interface())
		}
	}
	return all
}

// lazyRequests makes the filled requests only if the caller goes on after the empty one. Most
// routes are closed to most callers.
func (w words) lazyRequests(of protoreflect.MessageDescriptor) iter.Seq[proto.Message] {
	return func(yield func(proto.Message) bool) {
		if !yield(words{}.requests(of, 0)[0]) {
			return
		}
		slices.Values(w.requests(of, 0)[1:])(yield)
	}
}

// sweep calls every route that one caller reaches by one way.
type sweep struct {
	t       *testing.T
	way     http.RoundTripper
	words   words
	needles *regexp.Regexp

	mu       sync.Mutex
	found    map[string]string // by route, the first finding
	answered map[string]bool   // the routes that did not refuse
}

func (s *sweep) run() {
	s.found, s.answered = map[string]string{}, map[string]bool{}
	var calls errgroup.Group
	calls.SetLimit(8)
	for path, method := range procedures() {
		calls.Go(func() error {
			kind := "application/proto"
			if method.IsStreamingClient() || method.IsStreamingServer() {
				kind = "application/connect+proto"
			}
			for req := range s.words.lazyRequests(method.Input()) {
				body, err := proto.Marshal(req)
				if err != nil {
					return err
				}
				if kind != "application/proto" {
					body = append([]byte{0, 0, 0, byte(len(body) >> 8), byte(len(body))}, body...) // flags and length
				}
				if !s.call(http.MethodPost, path, kind, body, req) {
					break
				}
			}
			return nil
		})
	}
	for _, path := range plainPaths() {
		calls.Go(func() error { s.call(http.MethodGet, path, "", nil, nil); return nil })
	}
	if err := calls.Wait(); err != nil {
		s.t.Error(err)
	}
}

// closed is how a route answers that is not here, or that this machine may not call at all.
var closed = regexp.MustCompile(`^404 page not found|"unimplemented"|may not ask this of a controller`)

// call reports whether another request could get another answer.
func (s *sweep) call(method, path, kind string, body []byte, request proto.Message) (open bool) {
	status, answer := s.exchange(method, path, kind, body)
	var refusal struct{ Details []struct{ Value string } }
	if json.NewDecoder(bytes.NewReader(answer)).Decode(&refusal) == nil {
		for _, d := range refusal.Details {
			hint, _ := base64.RawStdEncoding.DecodeString(d.Value)
			answer = append(answer, hint...)
		}
	}
	route, _, _ := strings.Cut(path, "?")
	s.mu.Lock()
	defer s.mu.Unlock()
	if status == http.StatusOK {
		s.answered[route] = true
	}
	if finding := excerpt(s.needles, answer); finding != "" && s.found[route] == "" {
		s.found[route] = fmt.Sprintf("%s {%v} gives %s", route, request, finding)
	}
	return !closed.Match(answer)
}

// exchange gives as much of an answer as comes: a stream is read until it has been quiet.
func (s *sweep) exchange(method, path, kind string, body []byte) (status int, answer []byte) {
	const quiet = 300 * time.Millisecond
	streams, limit := strings.Contains(kind, "connect"), 20*time.Second
	if streams {
		limit = 3 * time.Second
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+client.SocketHost+path, bytes.NewReader(body))
	if err != nil {
		s.t.Error(err)
		return 0, nil
	}
	req.Header.Set("Content-Type", kind)
	res, err := s.way.RoundTrip(req)
	if err != nil {
		return 0, nil
	}
	defer res.Body.Close()
	if streams {
		defer time.AfterFunc(quiet, cancel).Stop()
	}
	answer, _ = io.ReadAll(res.Body)
	return res.StatusCode, fmt.Append(answer, "\n", res.Header, res.Trailer)
}

// joinPhrase matches the six random words that a joining machine logs, which may include the marker.
var joinPhrase = regexp.MustCompile(`phrase=\\?"[a-z]+( [a-z]+){5}`)

// excerpt quotes the first match with what is around it; empty for none.
func excerpt(needles *regexp.Regexp, text []byte) string {
	text = joinPhrase.ReplaceAll(text, nil)
	at := needles.FindIndex(text)
	if at == nil {
		return ""
	}
	return fmt.Sprintf("%q", text[max(0, at[0]-80):min(len(text), at[1]+80)])
}

// findsNothing fails for each finding, and where fewer routes have answered than a working way has.
func (s *sweep) findsNothing(who string, routes int) {
	s.run()
	for _, route := range slices.Sorted(maps.Keys(s.found)) {
		s.t.Errorf("%s: %s", who, s.found[route])
	}
	if len(s.answered) < routes {
		s.t.Errorf("%s: only %v have answered, want %d routes", who, slices.Sorted(maps.Keys(s.answered)), routes)
	}
	s.t.Logf("%s: %d routes have answered", who, len(s.answered))
}
