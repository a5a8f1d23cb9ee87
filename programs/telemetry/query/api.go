package query

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/store"
)

// prometheusVersion is the version of the library in go.mod. Grafana picks features by it.
const prometheusVersion = "3.16.0"

// maxAnswerPoints bounds the JSON of one answer to about 150 MB.
const maxAnswerPoints = 5_000_000

// envelope is every answer of Prometheus' HTTP API.
type envelope struct {
	Status    string   `json:"status"`
	Data      any      `json:"data,omitempty"`
	ErrorType string   `json:"errorType,omitempty"`
	Error     string   `json:"error,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
}

func (s *service) registerAPI(mux *http.ServeMux) {
	for path, answer := range map[string]func(context.Context, *request) error{
		"/api/v1/query":               s.instant,
		"/api/v1/query_range":         s.overRange,
		"/api/v1/series":              listSeries,
		"/api/v1/labels":              listLabels,
		"/api/v1/label/{name}/values": listLabels,
		"/api/v1/metadata":            metadata,
		"/api/v1/status/buildinfo":    buildInfo,
		"/federate":                   federate,
	} {
		mux.Handle("GET "+path, s.endpoint(answer))
		mux.Handle("POST "+path, s.endpoint(answer))
	}
	mux.HandleFunc("POST /api/v1/write", s.write)
	mux.HandleFunc("GET /api/v1/grafana-dashboard.json", serveDashboard)
}

func (s *service) endpoint(answer func(context.Context, *request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 1<<20)
		scope := s.store.Scope(r.Header)
		req := &request{Request: r, w: w, scope: scope, from: s.store.Queryable(scope)}
		err := req.parse()
		if err == nil {
			ctx, cancel := context.WithTimeout(r.Context(), req.timeout)
			defer cancel()
			// A caller who does not read must not keep its turn.
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * timeout))
			err = s.inTurn(ctx, func(ctx context.Context) error { return answer(ctx, req) })
		}
		if err == nil {
			return
		}
		status := http.StatusUnprocessableEntity
		kind := "execution"
		if errors.As(err, new(invalidError)) {
			status = http.StatusBadRequest
			kind = "bad_data"
		} else if timedOut(err) {
			status = http.StatusServiceUnavailable
			kind = "timeout"
		}
		respond(w, status, envelope{Status: "error", ErrorType: kind, Error: err.Error()})
	}
}

func respond(w http.ResponseWriter, status int, e envelope) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(e) // fails only if the caller has gone
}

func (s *service) instant(ctx context.Context, r *request) error {
	return s.result(ctx, r, period{start: r.time, end: r.time})
}

func (s *service) overRange(ctx context.Context, r *request) error {
	if r.Form.Get("start") == "" || r.Form.Get("end") == "" || r.step == 0 {
		return invalid("a range query needs start, end and step")
	}
	return s.result(ctx, r, period{r.start, r.end, r.step.Milliseconds()})
}

func (s *service) result(ctx context.Context, r *request, p period) error {
	return s.evaluate(ctx, r.scope, r.Form.Get("query"), p, func(v parser.Value, warnings []string) error {
		r.warnings = warnings
		var result any = v
		switch v := v.(type) {
		case promql.Vector:
			result = limited(r, v)
		case promql.Matrix:
			if v = limited(r, v); v.TotalSamples() > maxAnswerPoints {
				return fmt.Errorf("the answer has more than %d points", maxAnswerPoints)
			}
			rows := make([]row, len(v))
			for i, one := range v {
				rows[i] = row{one.Metric, one.Floats}
			}
			result = rows
		}
		return r.reply(struct {
			Type   parser.ValueType `json:"resultType"`
			Result any              `json:"result"`
		}{v.Type(), result})
	})
}

// row is a promql.Series that marshals without reflection for each point.
type row struct {
	Metric labels.Labels `json:"metric"`
	Values points        `json:"values"`
}

type points []promql.FPoint

func (ps points) MarshalJSON() ([]byte, error) {
	b := append(make([]byte, 0, 32*len(ps)), '[')
	for i, p := range ps {
		if i > 0 {
			b = append(b, ',')
		}
		b = strconv.AppendFloat(append(b, '['), float64(p.T)/1000, 'f', -1, 64)
		b = append(strconv.AppendFloat(append(b, `,"`...), p.F, 'f', -1, 64), `"]`...)
	}
	return append(b, ']'), nil
}

func listSeries(ctx context.Context, r *request) error {
	var found []labels.Labels
	err := r.eachSeries(ctx, storage.SelectHints{Start: r.start, End: r.end, Func: "series"}, func(s storage.Series) error {
		found = append(found, s.Labels())
		return nil
	})
	if err != nil {
		return err
	}
	return r.reply(limited(r, found))
}

// listLabels lists the values of the label in the path, or else all labels' names.
func listLabels(ctx context.Context, r *request) error {
	q, err := r.from.Querier(r.start, r.end)
	if err != nil {
		return err
	}
	defer q.Close()
	selectors := r.selectors
	if len(selectors) == 0 {
		selectors = [][]*labels.Matcher{nil}
	}
	var all []string
	for _, matchers := range selectors {
		var found []string
		var warnings annotations.Annotations
		if name := r.PathValue("name"); name != "" {
			found, warnings, err = q.LabelValues(ctx, model.UnescapeName(name, model.ValueEncodingEscaping), nil, matchers...)
		} else {
			found, warnings, err = q.LabelNames(ctx, nil, matchers...)
		}
		if err != nil {
			return err
		}
		all = append(all, found...)
		r.warnings, _ = warnings.AsStrings("", 10, 0)
	}
	slices.Sort(all)
	return r.reply(limited(r, slices.Compact(all)))
}

func metadata(_ context.Context, r *request) error {
	wanted := r.Form.Get("metric")
	metrics := slices.DeleteFunc(series.BuiltIn(), func(m series.Metric) bool {
		return m.Name == series.Time || wanted != "" && m.Name != wanted
	})
	out := map[string][]map[string]string{}
	for _, m := range limited(r, metrics) {
		out[m.Name] = []map[string]string{{"type": "gauge", "help": m.Help, "unit": string(m.Unit)}}
	}
	return r.reply(out)
}

func buildInfo(_ context.Context, r *request) error {
	return r.reply(map[string]string{
		"version": prometheusVersion, "goVersion": runtime.Version(),
		"revision": "", "branch": "", "buildUser": "warren", "buildDate": "",
	})
}

func (s *service) write(w http.ResponseWriter, r *http.Request) {
	if !s.store.Scope(r.Header).Admin && r.Header.Get(fleet.UnfilteredHeader) == "" {
		http.Error(w, "only admins, and machines with an ip grant for this port, may write series", http.StatusForbidden)
		return
	}
	// On this status, senders of newer formats fall back to version 1.
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && encoding != "snappy" || strings.Contains(r.Header.Get("Content-Type"), ".v2.") {
		http.Error(w, "only remote write 1.0 with Snappy is supported", http.StatusUnsupportedMediaType)
		return
	}
	switch err := s.store.Write(r.Context(), r.Body); {
	case errors.Is(err, store.ErrRejected):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		w.WriteHeader(http.StatusNoContent)
	}
}
