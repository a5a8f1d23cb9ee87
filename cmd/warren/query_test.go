package main

import (
	"strings"
	"testing"
)

func TestQueryTables(t *testing.T) {
	for data, want := range map[string]string{
		`{"resultType":"scalar","result":[1,"2.5"]}`: "2.5",
		`{"resultType":"vector","result":[
			{"metric":{"__name__":"m","device":"web","node":"b","site":"s","mount":"/"},"value":[1,"12345678.9"]},
			{"metric":{"__name__":"m","device":"db","node":"a"},"value":[1,"0.123456"]}]}`: "DEVICE MOUNT VALUE db - 0.1235 web / 12345679",
		`{"resultType":"matrix","result":[
			{"metric":{"site":"a"},"values":[[60,"0"],[120,"7"],[240,"3"]]},
			{"metric":{"site":"b"},"values":[[180,"5"],[240,"+Inf"]]},
			{"metric":{"site":"c"},"values":[[60,"NaN"]]}]}`: "SITE MIN MAX LAST TREND a 0 7 3 ▁█·▄ b 5 5 +Inf ··▁· c NaN NaN NaN ····",
		`{"resultType":"matrix","result":[{"metric":{},"values":[[60,"1"]]}]}`: "MIN MAX LAST TREND 1 1 1 ▁",
	} {
		var out strings.Builder
		a := &app{streams: streams{out: &out}}
		if err := a.printQuery([]byte(data), "m"); err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
