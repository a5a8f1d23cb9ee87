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

// prometheusVersion is the version of the Prometheus library in go.mod. Grafana uses it to decide
// which features are available.
const prometheusVersion = "3.16.0"

// maxAnswerPoints bounds the JSON of one answer to about 150 MB.
const maxAnswerPoints = 5_000_000

// envelope is the outer JSON object of every answer in Prometheus' HTTP API.
type envelope struct {
	Status    string   `json:"status"`
	Data      any      `json:"data,omitempty"`
	ErrorType string   `json:"errorType,omitempty"`
	Error     string   `json:"error,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
}

func (s *service) registerAPI(mux *http.ServeMux) {
	for path, serve := range map[string]func(context.Context, *request) error{
		"/api/v1/query":               s.serveInstantQuery,
		"/api/v1/query_range":         s.serveRangeQuery,
		"/api/v1/series":              serveSeries,
		"/api/v1/labels":              serveLabels,
		"/api/v1/label/{name}/values": serveLabels,
		"/api/v1/metadata":            serveMetadata,
		"/api/v1/status/buildinfo":    serveBuildInfo,
		"/federate":                   serveFederate,
	} {
		mux.Handle("GET "+path, s.newEndpoint(serve))
		mux.Handle("POST "+path, s.newEndpoint(serve))
	}
	mux.HandleFunc("POST /api/v1/write", s.serveRemoteWrite)
	mux.HandleFunc("GET /api/v1/grafana-dashboard.json", serveDashboard)
}

// newEndpoint returns a handler that parses a request, calls serve within the limits on time and
// concurrency, and reports any error in Prometheus' format.
func (s *service) newEndpoint(serve func(context.Context, *request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 1<<20)
		scope := s.store.Scope(r.Header)
		req := &request{Request: r, w: w, scope: scope, queryable: s.store.Queryable(scope)}

		err := req.parseParameters()
		if err == nil {
			ctx, cancel := context.WithTimeout(r.Context(), req.timeout)
			defer cancel()
			// A caller that does not read the answer must not keep its query slot.
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * queryTimeout))
			err = s.runWithinLimits(ctx, func(ctx context.Context) error { return serve(ctx, req) })
		}
		if err == nil {
			return
		}

		status := http.StatusUnprocessableEntity
		errorType := "execution"
		if errors.As(err, new(invalidError)) {
			status = http.StatusBadRequest
			errorType = "bad_data"
		} else if isTimeout(err) {
			status = http.StatusServiceUnavailable
			errorType = "timeout"
		}
		writeEnvelope(w, status, envelope{Status: "error", ErrorType: errorType, Error: err.Error()})
	}
}

func writeEnvelope(w http.ResponseWriter, status int, e envelope) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(e) // fails only if the caller has gone
}

func (s *service) serveInstantQuery(ctx context.Context, r *request) error {
	return s.serveQuery(ctx, r, period{start: r.time, end: r.time})
}

func (s *service) serveRangeQuery(ctx context.Context, r *request) error {
	if r.Form.Get("start") == "" || r.Form.Get("end") == "" || r.step == 0 {
		return invalidf("a range query needs start, end and step")
	}
	return s.serveQuery(ctx, r, period{r.start, r.end, r.step.Milliseconds()})
}

func (s *service) serveQuery(ctx context.Context, r *request, p period) error {
	return s.evaluateExpr(ctx, r.scope, r.Form.Get("query"), p, func(v parser.Value, warnings []string) error {
		r.warnings = warnings
		var result any = v
		switch v := v.(type) {
		case promql.Vector:
			result = applyLimit(r, v)
		case promql.Matrix:
			if v = applyLimit(r, v); v.TotalSamples() > maxAnswerPoints {
				return fmt.Errorf("the answer has more than %d points", maxAnswerPoints)
			}
			rows := make([]matrixRow, len(v))
			for i, found := range v {
				rows[i] = matrixRow{found.Metric, found.Floats}
			}
			result = rows
		}

		return r.writeSuccess(struct {
			Type   parser.ValueType `json:"resultType"`
			Result any              `json:"result"`
		}{v.Type(), result})
	})
}

// matrixRow is the JSON form of a promql.Series.
type matrixRow struct {
	Metric labels.Labels `json:"metric"`
	Values pointList     `json:"values"`
}

// pointList marshals as [[seconds,"value"],...], without using reflection for each point.
type pointList []promql.FPoint

func (ps pointList) MarshalJSON() ([]byte, error) {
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

func serveSeries(ctx context.Context, r *request) error {
	var found []labels.Labels
	err := r.eachSeries(ctx, storage.SelectHints{Start: r.start, End: r.end, Func: "series"}, func(s storage.Series) error {
		found = append(found, s.Labels())
		return nil
	})
	if err != nil {
		return err
	}
	return r.writeSuccess(applyLimit(r, found))
}

// serveLabels lists the values of the label that the path names. If the path names none, it lists
// the names of all labels.
func serveLabels(ctx context.Context, r *request) error {
	q, err := r.queryable.Querier(r.start, r.end)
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
	return r.writeSuccess(applyLimit(r, slices.Compact(all)))
}

// serveMetadata describes the built-in metrics. It leaves out series.Time, which is never stored.
func serveMetadata(_ context.Context, r *request) error {
	wanted := r.Form.Get("metric")
	metrics := slices.DeleteFunc(series.BuiltIn(), func(m series.Metric) bool {
		return m.Name == series.Time || wanted != "" && m.Name != wanted
	})
	out := map[string][]map[string]string{}
	for _, m := range applyLimit(r, metrics) {
		out[m.Name] = []map[string]string{{"type": "gauge", "help": m.Help, "unit": string(m.Unit)}}
	}
	return r.writeSuccess(out)
}

func serveBuildInfo(_ context.Context, r *request) error {
	return r.writeSuccess(map[string]string{
		"version": prometheusVersion, "goVersion": runtime.Version(),
		"revision": "", "branch": "", "buildUser": "warren", "buildDate": "",
	})
}

func (s *service) serveRemoteWrite(w http.ResponseWriter, r *http.Request) {
	// UnfilteredHeader marks a caller that is not a technician but may read everything: another
	// controller, or a program that an "ip" grant lets in.
	if !s.store.Scope(r.Header).Admin && r.Header.Get(fleet.UnfilteredHeader) == "" {
		http.Error(w, "only admins, and machines with an ip grant for this port, may write series", http.StatusForbidden)
		return
	}

	// Status 415 makes senders of newer formats fall back to version 1.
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
