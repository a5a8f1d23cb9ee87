package exporter

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"warren/fleet/series"
	"warren/fleet/source"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// serve gives a page at /metrics, compressed.
func serve(t *testing.T, text string) *httptest.Server {
	var packed bytes.Buffer
	z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	fmt.Fprint(z, text)
	z.Close()
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(packed.Bytes())
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}

// scraped returns the series of a reading that are not warren's own, by all their labels.
func scraped(r *kind.Reading) map[string]string {
	out := map[string]string{}
	for _, s := range r.Series {
		labels := map[string]string{"__name__": s.GetName()}
		for pair := range slices.Chunk(s.GetLabels(), 2) {
			labels[pair[0]] = pair[1]
		}
		if !strings.HasPrefix(s.GetName(), "warren_probe_") && s.GetName() != "scrape_duration_seconds" {
			out[fmt.Sprint(labels)] = fmt.Sprint(s.GetValue())
		}
	}
	return out
}

func get(t *testing.T, url string) []byte {
	answer, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return text
}

func nodeExporter(t *testing.T) string {
	address := kindtest.FreeAddress(t)
	kindtest.Serve(t, address, "prometheus-node-exporter", "--web.listen-address="+address, "--no-collector.systemd")
	return "http://" + address
}

func TestConformance(t *testing.T) {
	kindtest.Run(t, Kind(), kindtest.Device{Target: nodeExporter(t), Secret: "open-sesame"})
}

// Both scrape one copy of the node_exporter's page, so that the values can be compared too.
func TestSeriesAreThoseThatPrometheusStores(t *testing.T) {
	waittest.Long(t)
	server := serve(t, string(get(t, nodeExporter(t)+"/metrics"))+`# TYPE wait histogram
wait_bucket{le="1.0",job="a",exported_job="b",instance="c",empty="",} 3
wait_bucket{le="+Inf",text="\"ä\\"} 4e0
# TYPE wait histogram
wait_sum NaN
`)
	dir, address := t.TempDir(), kindtest.FreeAddress(t)
	config := fmt.Sprintf(`scrape_configs: [{job_name: node, scrape_interval: 2s, static_configs: [{targets: ["%s"]}]}]`, server.Listener.Addr())
	if err := os.WriteFile(dir+"/config", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	kindtest.Serve(t, address, "prometheus", "--config.file="+dir+"/config", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+address)
	want := map[string]string{}
	waittest.Until(t, "Prometheus has scraped", func() bool {
		var answer struct {
			Data struct {
				Result []struct {
					Metric map[string]string
					Value  [2]any
				}
			}
		}
		_ = json.Unmarshal(get(t, "http://"+address+`/api/v1/query?query={job="node"}`), &answer) // it is not JSON while Prometheus starts
		for _, s := range answer.Data.Result {
			if name := s.Metric["__name__"]; !strings.HasPrefix(name, "scrape_") || name == "scrape_samples_scraped" {
				value, _ := strconv.ParseFloat(s.Value[1].(string), 64)
				want[fmt.Sprint(s.Metric)] = fmt.Sprint(value)
			}
		}
		return len(want) > 0
	})
	r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: server.URL}))
	if diff := cmp.Diff(want, scraped(r)); diff != "" || err != nil || len(want) < 100 {
		t.Errorf("of %d series: %v\n%s", len(want), err, diff)
	}
}

func TestAPageCannotSpeakForWarrenOrAnotherDevice(t *testing.T) {
	server := serve(t, "up 0\nwarren_agentless_up 0\nALERTS 1\n__a 1\nb{node=\"n\",site=\"s\",customer=\"c\",tags=\"t\",device=\"sda\"} 2")
	r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: server.URL, Options: map[string]string{"job": "shop"}}))
	own := fmt.Sprintf("instance:%s job:shop]", server.Listener.Addr())
	want := map[string]string{
		"map[__name__:up " + own: "1", "map[__name__:scrape_samples_scraped " + own: "5",
		"map[__name__:b device:sda exported_customer:c exported_node:n exported_site:s exported_tags:t " + own: "2",
	}
	if diff := cmp.Diff(want, scraped(r)); diff != "" || !strings.Contains(kindtest.Outcome(r, err), "left out: ALERTS, __a, up, warren_agentless_up.") {
		t.Error(diff, kindtest.Outcome(r, err))
	}
}

func TestUpKeepsItsJobWhenTheExporterDies(t *testing.T) {
	for text, job := range map[string]string{"node_exporter_build_info 1\n": "node", "other 1\n": "test"} {
		server := serve(t, text)
		p := kindtest.Open(t, Kind(), kindtest.Device{Target: server.URL})
		for _, want := range []float64{1, 0} {
			r, _ := kindtest.Poll(t, p)
			if got, ok := kindtest.Values(r)[fmt.Sprintf("up %s %s", server.Listener.Addr(), job)]; !ok || got != want {
				t.Errorf("up is not %v with the job %s: %v", want, job, r.Series)
			}
			server.Close()
		}
	}
}

func TestAMalformedPageCountsForNothing(t *testing.T) {
	for text, want := range map[string]string{
		"# HELP a\na 1\n\nb{c=open-sesame} 2\n": "line 4 is malformed",
		"<html>":                                "line 1 is malformed",
		"a 1\n" + strings.Repeat("b", 2*maxLineBytes): "line 2 is longer than 64 KiB",
	} {
		r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: serve(t, text).URL}))
		if err == nil || !strings.HasSuffix(err.Error(), want) || len(scraped(r)) != 2 {
			t.Errorf("%.20q: %v, %v", text, err, scraped(r))
		}
	}
}

func TestWhatIsOverALimitIsCounted(t *testing.T) {
	var text strings.Builder
	text.WriteString("many{")
	for i := range source.MaxLabels {
		fmt.Fprintf(&text, `l%d="x",`, i)
	}
	text.WriteString("} 1\n")
	const samples = source.MaxSeries + 500
	for i := range samples - 1 {
		fmt.Fprintf(&text, "a{i=\"%d\"} 1\n", i)
	}
	text.WriteString(strings.Repeat("#"+strings.Repeat(" ", 1<<10)+"\n", maxPageBytes>>10))
	r, err := kindtest.Poll(t, kindtest.Open(t, Kind(), kindtest.Device{Target: serve(t, text.String()).URL}))
	if kept := len(scraped(r)) - 2; err != nil || kept+r.Omitted["series"] < samples || kept < source.MaxSeries-200 || len(r.Series) > source.MaxSeries {
		t.Errorf("%d are kept and %v omitted: %v", kept, r.Omitted, err)
	}
	if kindtest.Values(r)[series.SectionUnreadable+" series"] != 1 {
		t.Errorf("the cut of the page is not reported: %s", r.Findings)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("# TYPE a summary\na{quantile=\"0.5\"} 1\na_sum 2\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		p, err := parsePage(bytes.NewReader(text))
		if err != nil {
			return
		}
		r := kind.NewReading()
		p.addTo(r, "job", "instance")
		for _, s := range r.Series {
			r.Series = append(r.Series[:0:0], s) // one at a time, since the scheduler drops duplicates
			kindtest.CheckReading(t, r, "")
		}
	})
}
