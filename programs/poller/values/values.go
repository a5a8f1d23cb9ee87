package values

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/internal/fetch"
	"warren/programs/poller/kind"
)

const (
	// maxBody bounds the document, in bytes.
	maxBody = 1 << 20
	// maxValues and maxDepth limit how much of the document a source without paths collects.
	maxValues = 1000
	maxDepth  = 16
	// maxShown is how many values the test of a source shows.
	maxShown = 20
)

// Kind describes the kind "json".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "json", Help: "Reads numbers from a JSON document at a URL.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "http://10.1.0.9/status.json", Secret: fetch.Secret,
			Options: fetch.Options(&agentlessv1.Option{
				Name: "value", Type: kind.TextOption, List: true, Help: "a value to read, such as celsius=sensors.0.temp; without any, all numbers and booleans",
				Pattern: `[^=]+=.+`, Form: "NAME=PATH",
			}),
		},
		Class: "service", Timeout: 10 * time.Second, Open: newProber,
	}
}

type prober struct {
	client *fetch.Client
	// The value at paths[i] is reported under the name names[i].
	names, paths []string
}

func newProber(s kind.Source) (_ kind.Prober, err error) {
	p := &prober{}
	for _, value := range s.List("value") {
		name, path, _ := strings.Cut(value, "=")
		if slices.Contains(p.names, name) {
			return nil, fmt.Errorf("--value has the name %q twice", name)
		}
		p.names = append(p.names, name)
		p.paths = append(p.paths, path)
	}

	if p.client, err = fetch.New(s); err == nil {
		p.client.SetDefaultHeader("Accept", "application/json")
	}
	return p, err
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return p.client.Fetch(ctx, r, func(body io.Reader) error {
		text, truncated, err := fetch.ReadAll(body, maxBody)
		if truncated {
			return fmt.Errorf("the document is larger than the %d MiB that can be read", maxBody>>20)
		}
		if err != nil {
			return err
		}
		return p.parseDocument(text, r)
	})
}

// parseDocument adds the values at the source's paths to r, or all values if the source has no
// paths.
func (p *prober) parseDocument(text []byte, r *kind.Reading) error {
	document := strings.TrimPrefix(string(text), "\ufeff")
	if !json.Valid([]byte(document)) { // unlike gjson, json.Valid limits the nesting depth
		return errors.New("the answer is not a JSON document")
	}

	values := collector{reading: r}
	if len(p.paths) == 0 {
		values.addAll(gjson.Parse(document), "", 0)
		r.AddFinding("The document has %d numbers and booleans.", values.count+r.Omitted["value"])
	}

	var missing []string
	for i, path := range p.paths {
		if value, ok := parseNumber(gjson.Get(document, path)); ok {
			values.add(p.names[i], value)
		} else {
			missing = append(missing, path)
			r.AddFinding("%s is missing: the document has no number at %s.", p.names[i], path)
		}
	}

	if len(missing) > 0 {
		r.MarkUnread("values", fmt.Errorf("the document has no number at %s", strings.Join(missing, ", ")))
	}
	return nil
}

// collector adds values to a reading.
type collector struct {
	reading *kind.Reading
	count   int
}

func (c *collector) add(name string, value float64) {
	c.reading.Add(series.SensorValue, value, "name", name)
	c.count++
	if c.count <= maxShown {
		c.reading.AddFinding("%s is %v.", name, value)
	}
}

// addAll adds the numbers and booleans in v, which lies at the given path and depth. It skips
// strings, even those that hold a number.
func (c *collector) addAll(v gjson.Result, path string, depth int) {
	value, isNumber := parseNumber(v)
	switch nested := v.Type == gjson.JSON; {
	// Strings, nulls and numbers that are not finite are skipped.
	case !nested && (!isNumber || v.Type == gjson.String):
	case !nested && c.count >= maxValues, nested && depth >= maxDepth:
		c.reading.Omitted["value"]++
	case !nested:
		c.add(cmp.Or(path, "value"), value)
	default:
		path = series.LabelValue(path)
		if depth > 0 {
			path += "."
		}
		for key, member := range v.ForEach {
			c.addAll(member, path+key.String(), depth+1)
		}
	}
}

// parseNumber converts v to a number, and reports whether the result is valid and finite. It also
// accepts booleans, and strings that hold a number.
func parseNumber(v gjson.Result) (float64, bool) {
	value := v.Float()
	ok := v.Type == gjson.Number || v.IsBool()
	if v.Type == gjson.String {
		parsed, err := strconv.ParseFloat(strings.TrimSpace(v.Str), 64)
		value = parsed
		ok = err == nil
	}
	return value, ok && !math.IsNaN(value) && !math.IsInf(value, 0)
}
