package calls

import (
	"encoding/json"
	"strings"
	"testing"

	"warren/api/warren/job/v1/jobv1connect"
	"warren/node/fault"
)

func TestTheTableFitsTheSchemas(t *testing.T) {
	var file struct{ Paths map[string]any }
	if err := json.Unmarshal([]byte(OpenAPI), &file); err != nil || len(file.Paths) != len(All()) {
		t.Fatalf("the OpenAPI file has %d paths: %v", len(file.Paths), err)
	}

	for _, c := range All() {
		method := c.methodDescriptor()
		for _, list := range strings.Fields(c.List + " " + c.ToolList) {
			parent := method.Output()
			outer, inner, isNested := strings.Cut(list, ".")
			if isNested {
				parent = parent.Fields().ByJSONName(outer).Message()
				list = inner
			}
			if field := parent.Fields().ByJSONName(list); field == nil || !field.IsList() {
				t.Errorf("%s has no list %s", c.Procedure, list)
			}
		}
		if c.paging != wholeList && method.Input().Fields().ByName("limit") == nil {
			t.Errorf("%s takes no limit", c.Procedure)
		}
		if c.Writes && c.Tool != "" && c.Tool != "propose_job" {
			t.Errorf("the tool %s writes", c.Tool)
		}
	}
}

func TestRequestsAreReadStrictly(t *testing.T) {
	create, _ := Find(jobv1connect.ProposalServiceCreateProcedure)
	for body, want := range map[string]string{
		``:                                     "",
		"\ufeff{\"dry_run\": true}\r\n":        "",
		`{"reason": "{[", "limit": 3}`:         "",
		`{"spec": {"terms": {"shedule": {}}}}`: `unknown field "shedule"`,
		`{"Reason": "x"}`:                      `unknown field "Reason"`,
		`{"reason": "a", "reason": "b"}`:       "duplicate field",
		`{"limit": 1, "limit": 2}`:             "given twice",
		`{"limit": -1}`:                        "cannot be -1",
		`{"reason": "x"`:                       "cut off",
		`{} {}`:                                "text after",
		`reason=x`:                             "not a JSON object",
	} {
		var limit uint32
		_, err := create.Decode([]byte(body), map[string]any{"limit": &limit})
		if (err == nil) != (want == "") || err != nil && (fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want %q", body, err, want)
		}
	}
}

func TestNestingIsCountedOutsideOfStrings(t *testing.T) {
	deep := strings.Repeat("[", MaxNesting+1)
	if CheckNesting([]byte(deep)) == nil || CheckNesting([]byte(`{"a": "\"`+deep+`"}`)) != nil || CheckNesting([]byte(deep[1:])) != nil {
		t.Error("the limit is not at 32 levels of objects and lists")
	}
}

// Whatever is accepted is a JSON object.
func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"limit": 3, "spec": {"selector": ["a"]}}`))
	create, _ := Find(jobv1connect.ProposalServiceCreateProcedure)
	f.Fuzz(func(t *testing.T, body []byte) {
		var limit uint32
		_, err := create.Decode(body, map[string]any{"limit": &limit})
		text := strings.TrimSpace(strings.TrimPrefix(string(body), "\ufeff"))
		if err == nil && text != "" && (text[0] != '{' || !json.Valid([]byte(text))) {
			t.Errorf("%q is accepted", body)
		}
	})
}
