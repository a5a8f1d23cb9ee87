package cloud

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAListCannotGoOnForEver(t *testing.T) {
	for want, c := range map[string]struct {
		items int
		next  func(page int) string
	}{
		"in a circle":          {1, func(page int) string { return fmt.Sprint(page % 3) }},
		"more than 1000 pages": {0, func(page int) string { return fmt.Sprint(page) }},
		"or 100000 entries":    {50_000, func(page int) string { return strings.Repeat("x", page%5) }},
	} {
		page := 0
		if err := ForEachPage(func(string) (int, string, error) { page++; return c.items, c.next(page), nil }); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestThrottledCallsBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls []time.Time
		_, err := RetryThrottled(t.Context(), func() (int, error) { calls = append(calls, time.Now()); return 0, &Refusal{Throttled: true} })
		if !IsThrottled(err) || len(calls) != 4 || calls[3].Sub(calls[2]) < 2*calls[1].Sub(calls[0]) || calls[1].Equal(calls[0]) {
			t.Errorf("%v after calls at %v", err, calls)
		}
	})
}

func TestPathsOfXML(t *testing.T) {
	root := ParseXML([]byte(`<?xml version="1.0"?><s:a xmlns:s="urn:s" xmlns:x="urn:x"> <b x:type="Ref" type="Host"><c> 1 </c><c>&lt;2</c></b><b x:type="T"><c>3</c></b></s:a>`))
	got := fmt.Sprint(root.Name, root.Texts("b/c"), root.Int("b/c"), root.First("b").Type, root.All("b")[1].Type, root.First("no/such").Text("path"))
	if want := "a[1 <2 3] 1HostT"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if ParseXML([]byte("<a>"+strings.Repeat("<b/>", maxElements)+"</a>")) != nil {
		t.Error("a document over the limit was read")
	}
}

func FuzzParseXML(f *testing.F) {
	f.Add([]byte("<a><b>1</b></a>"))
	f.Fuzz(func(t *testing.T, document []byte) {
		if root := ParseXML(document); root != nil && root.Name == "" || len(root.Text("b")) > len(document) {
			t.Errorf("%q gives %v", document, root)
		}
	})
}
