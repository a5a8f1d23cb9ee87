package main

import (
	"fmt"
	"strings"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func TestSettingsAreToldFromSelectors(t *testing.T) {
	t.Parallel()
	selector := []string{"a.plant", "tag:x", `device.area=="roof"`, "device.battery<=0.2", "device.battery >= 0.2", "a!=b", `device.name.contains("a=b")`, "true == true"}
	pairs := []string{"interval=60", "mode=", "area=north wing", "url=http://x/?a==b", "aws:team=1"}
	gotSelector, gotPairs := splitPairs(append(append(selector[:len(selector):len(selector)], pairs...), "bare"), len(selector)+len(pairs))
	if got, want := fmt.Sprintf("%q %q", gotSelector, gotPairs), fmt.Sprintf("%q %q", selector, append(pairs, "bare")); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestMemoryNeedsAUnit(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{"8G": 8192, "1.5GiB": 1536, "512mb": 512, "8": 0, "0G": 0, "0.5M": 0, "1.2.3G": 0, "9999999T": 0} {
		if got, ok := mebibytes(text); ok != (want > 0) || ok && got != want {
			t.Errorf("%s: %d, %t", text, got, ok)
		}
	}
}

func TestThousandsOfDifferentAnswersTakeAFewLines(t *testing.T) {
	t.Parallel()
	var results []*jobv1.Result
	var rows [][]string
	for i := range 2000 {
		r := &jobv1.Result{Device: fmt.Sprint("s", i, ".plant"), State: jobv1.State_STATE_DONE, Stdout: fmt.Append(nil, "Sent on x/s", i, "/set."), Polled: &jobv1.Polled{}}
		if i%2 == 1 {
			r.State, r.Reason = jobv1.State_STATE_FAILED, fmt.Sprint("error ", i)
		}
		results = append(results, r)
		rows = append(rows, []string{r.GetDevice(), r.GetState().String()})
	}
	var out strings.Builder
	if err := printResults(&out, results); err != nil || strings.Count(out.String(), "\n") != 8 || !strings.Contains(out.String(), "and 990 more") {
		t.Errorf("%v\n%s", err, &out)
	}
	if joined := joinRows(rows); len(joined) != 2 || !strings.HasSuffix(joined[1][0], "s9.plant and 995 more") {
		t.Errorf("%q", joined)
	}
}
