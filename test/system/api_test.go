//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/feature/automation/calls"
	"warren/internal/testing/porttest"
	"warren/internal/testing/waittest"
	"warren/node/client"
)

// serviceAccount is a node that serves the API, with one of its tokens.
type serviceAccount struct {
	*daemon
	url, token string
}

// joinServiceAccount lets one in, and gives it a grant with the flags.
func (m *mesh) joinServiceAccount(by *daemon, name string, grant ...string) serviceAccount {
	o := m.join(by, name, "--role", "technician", "--service-account")
	by.must(append([]string{"technicians", "grant", name, "--yes"}, grant...)...)

	address := fmt.Sprintf("127.0.0.1:%d", porttest.Port(m.t))
	o.stop()
	m.check(os.WriteFile(filepath.Join(o.dir, "warren.yaml"), []byte("api: "+address), 0o600))
	o.up()
	agree(m.t, by, o)
	return serviceAccount{o, "http://" + address, strings.TrimSpace(o.must("api", "tokens", "add", "first"))}
}

// post sends a body with the token, and with headers as pairs of name and value.
func (s serviceAccount) post(path, body string, headers ...string) (status int, answer string) {
	req, err := http.NewRequestWithContext(s.mesh.t.Context(), http.MethodPost, s.url+path, strings.NewReader(body))
	s.mesh.check(err)
	req.Header.Set("Authorization", "Bearer "+s.token)
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	req.Host = req.Header.Get("Host")

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(text)
}

// patiently is post for a caller who keeps to the token's rate.
func (s serviceAccount) patiently(path, body string, headers ...string) (status int, answer string) {
	until(s.mesh.t, timeout, "the token may call again", func() bool {
		status, answer = s.post(path, body, headers...)
		return status != http.StatusTooManyRequests
	})
	return status, answer
}

// callTool calls an MCP tool over HTTP, and returns the whole JSON-RPC answer.
func (s serviceAccount) callTool(name, arguments string) string {
	message := fmt.Sprintf(`{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": %q, "arguments": %s}}`, name, arguments)
	_, answer := s.patiently("/mcp", message, "Content-Type", "application/json", "Accept", "application/json, text/event-stream")
	return answer
}

func (s serviceAccount) wants(status int, words, path, body string, headers ...string) {
	s.mesh.t.Helper()
	if got, answer := s.post(path, body, headers...); got != status || !strings.Contains(answer, words) {
		s.mesh.t.Errorf("%s %.60q %q: got %d %.300s, want %d with %q", path, body, headers, got, answer, status, words)
	}
}

// answerSchemas returns the schema of each call's answer from the OpenAPI file, made to refuse unlisted keys.
func answerSchemas(t *testing.T) map[string]*jsonschema.Resolved {
	t.Helper()
	type content struct {
		Content map[string]struct{ Schema *jsonschema.Schema }
	}
	var file struct {
		Components struct{ Schemas map[string]*jsonschema.Schema }
		Paths      map[string]struct {
			Post struct{ Responses map[string]content }
		}
	}
	if err := json.Unmarshal([]byte(strings.ReplaceAll(calls.OpenAPI, "#/components/schemas/", "#/$defs/")), &file); err != nil {
		t.Fatal(err)
	}
	for _, schema := range file.Components.Schemas {
		schema.AdditionalProperties = &jsonschema.Schema{Not: &jsonschema.Schema{}}
	}

	all := map[string]*jsonschema.Resolved{}
	for path, item := range file.Paths {
		schema := &jsonschema.Schema{Ref: item.Post.Responses["200"].Content["application/json"].Schema.Ref, Defs: file.Components.Schemas}
		resolved, err := schema.Resolve(nil)
		if err != nil {
			t.Fatal(err)
		}
		all[path] = resolved
	}
	return all
}

func TestTheAPI(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.join(hq, "web")
	bot := m.joinServiceAccount(hq, "bot", "--on", "*", "--monitor", "write", "--register", "write")
	const search = fleetv1connect.SearchServiceSearchProcedure

	t.Log("only a program with a token is answered")
	bot.wants(200, `"web"`, search, "")
	bot.wants(401, "unauthenticated", search, "{}", "Authorization", "")
	bot.wants(401, "no valid token", search+"?token="+bot.token, "{}", "Authorization", "Basic "+bot.token)
	bot.wants(401, "no valid token", "/mcp", "{}", "Authorization", "Bearer warren_wrong")
	bot.wants(403, "under the name", search, "{}", "Host", "rebound.example")
	bot.wants(403, "web pages", search, "{}", "Origin", "http://localhost")
	bot.wants(200, `"openapi"`, "/openapi.json", "", "Authorization", "")
	bot.wants(404, "has no call", jobv1connect.JobServiceCreateProcedure, "{}")

	t.Log("what is misspelt or too large is refused")
	bot.wants(400, `unknown field \"shedule\"`, jobv1connect.ProposalServiceCreateProcedure, `{"spec": {"terms": {"shedule": {}}}}`)
	bot.wants(400, "nothing in its URL", search+"?query=web", "{}")
	bot.wants(413, "at most 1024 KiB", search, strings.Repeat(" ", calls.MaxBody+1))
	bot.wants(400, "nested deeper", search, strings.Repeat("[", 100_000))
	const call = `{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "list_tickets"}}`
	bot.wants(400, "no batch", "/mcp", "\r\n ["+call+"]", "Content-Type", "application/json", "Accept", "application/json, text/event-stream")
	bot.wants(400, "at most 5000 rows", search, `{"limit": 5001}`)
	bot.wants(400, "cannot be -1", search, `{"limit": -1}`)
	bot.wants(200, `"nextOffset":1}`, search, `{"limit": "1", "offset": 0.0}`)
	bot.wants(404, "nosuch", fleetv1connect.AlertServiceListProcedure, `{"node": "nosuch"}`)
	checkLocalJSON(hq)

	t.Log("lists are paged")
	for path, list := range map[string]string{search: "hits", fleetv1connect.PostureServicePostureProcedure: "devices"} {
		bot.wants(200, `"nextOffset":2}`, path, `{"limit": 2}`)
		var last map[string]any
		_, answer := bot.post(path, `{"limit": 2, "offset": 2}`)
		m.check(json.Unmarshal([]byte(answer), &last))
		if rows, _ := last[list].([]any); len(rows) != 1 || last["nextOffset"] != nil {
			t.Errorf("the last page of %s is %s", path, answer)
		}
	}

	t.Log("every call answers as the OpenAPI file says")
	bot.callsEverything(hq)

	t.Log("tokens overlap, and stop at once")
	rotated := serviceAccount{bot.daemon, bot.url, read[struct{ Token string }](bot.daemon, "api", "tokens", "add", "second").Token}
	bot.wants(200, "", search, "{}")
	bot.must("api", "tokens", "remove", "first", "--yes")
	bot.wants(401, "", search, "{}")
	rotated.wants(200, "", search, "{}")

	hq.must("technicians", "remove", "bot", "--yes")
	removed := time.Now()
	until(t, timeout, "the token of a removed account is refused", func() bool {
		status, _ := rotated.post(search, "{}")
		return status == http.StatusUnauthorized
	})
	inTime(t, 5*time.Second, removed, "the refusal")
}

// checkLocalJSON wants the local socket to refuse a misspelt key only in a call that changes something.
func checkLocalJSON(o *daemon) {
	for path, want := range map[string]int{jobv1connect.JobServiceCreateProcedure: 400, jobv1connect.RunServicePreviewProcedure: 200} {
		const body = `{"selector": ["web"], "work": {"command": {"argv": ["true"]}}, "terms": {"shedule": {"at": "2099-01-01T00:00"}}}`
		req, err := http.NewRequestWithContext(o.mesh.t.Context(), http.MethodPost, "http://"+client.SocketHost+path, strings.NewReader(body))
		o.mesh.check(err)
		req.Header.Set("Content-Type", "application/json")
		res, err := o.socket().RoundTrip(req)
		o.mesh.check(err)
		o.mesh.check(res.Body.Close())
		if res.StatusCode != want {
			o.mesh.t.Errorf("%s gives %d, want %d", path, res.StatusCode, want)
		}
	}
}

// callsEverything gives each published call something to answer with, and checks the answer against its schema.
func (s serviceAccount) callsEverything(hq *daemon) {
	t := s.mesh.t
	hq.must("searches", "save", "all", `device.name == "web"`, "--alert", "warning")
	hq.must("job", "create", "web", "--name", "once", "--yes", "--", "true")
	hq.prints(`"done": 1`, "--json", "job", "show", "once")
	s.prints("web matches", "alerts")
	alert := read[[]struct{ ID string }](hq, "alerts", "--device", "web")[0].ID
	s.wants(200, alert, fleetv1connect.AlertServiceListProcedure, `{"node": "web"}`)
	s.wants(200, `"events"`, fleetv1connect.SearchServiceEventsProcedure, `{"nodes": ["web"]}`)
	paper := read[ticket](hq, "tickets", "open", "Paper jam", "--device", "web").ID
	proposal := read[struct{ ID string }](s.daemon, "job", "create", "web", "--propose", "--reason", "why", "--", "true").ID
	hq.must("register", "set", "contracts", "name=Fibre", "end="+time.Now().AddDate(0, 0, 5).Format(time.DateOnly))
	s.prints("Fibre", "register", "list", "contracts")

	bodies := map[string]string{
		"SearchService/Search":       `{"json": true}`,
		"SearchService/Describe":     `{"device": "web"}`,
		"DueService/List":            `{"withinDays": 30}`,
		"QueryService/Query":         `{"expressions": ["warren_up"], "rangeMs": "3600000"}`,
		"PatchService/Pending":       `{"updates": true}`,
		"JobService/Get":             `{"job": "once"}`,
		"DeskService/Get":            `{"ticket": "` + paper + `"}`,
		"DeskService/Write":          `{"ticket": "` + paper + `", "kind": "note", "text": "seen"}`,
		"SilenceService/Acknowledge": `{"alert": "` + alert + `"}`,
		"RegisterService/Get":        `{"name": {"table": "contracts", "row": "Fibre"}}`,
		"RegisterService/Set":        `{"name": {"table": "vendors"}, "values": {"name": "Telecom"}}`,
		"ProposalService/Create":     `{"spec": {"selector": ["web"]}, "script": "uptime", "reason": "why", "key": "k"}`,
		"ProposalService/Get":        `{"id": "` + proposal + `"}`,
		"SilenceService/Silence":     `{"alert": "` + alert + `"}`,
	}
	schemas := answerSchemas(t)
	for _, call := range calls.All() {
		name := call.Procedure[strings.LastIndex(call.Procedure, ".")+1:]
		status, text := s.post(call.Procedure, bodies[name])
		var answer map[string]any
		s.mesh.check(json.Unmarshal([]byte(text), &answer))
		if err := schemas[call.Procedure].Validate(answer); status != http.StatusOK || err != nil {
			t.Errorf("%s gives %d %.300s: %v", name, status, text, err)
		}
		if name == "SilenceService/Silence" {
			bodies["SilenceService/End"] = fmt.Sprintf(`{"id": %q}`, answer["id"])
		}
	}

	const create = jobv1connect.ProposalServiceCreateProcedure
	s.wants(409, "is for another job", create, strings.Replace(bodies["ProposalService/Create"], "uptime", "reboot", 1))
	s.wants(200, `"open"`, create, bodies["ProposalService/Create"])
	if open := read[[]any](hq, "pending", "--requests"); len(open) != 2 {
		t.Errorf("a retry has made another request: %v", open)
	}
}
