package exporter

import (
	"cmp"
	"context"
	"io"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/internal/fetch"
	"warren/programs/poller/kind"
)

const (
	// nodeJob is the value of the label "job" for a node_exporter, which its users' dashboards
	// expect.
	nodeJob = "node"
	// nodePort is the registered port of node_exporter.
	nodePort = 9100
)

// Kind describes the kind "exporter".
func Kind() kind.Kind {
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "exporter", Help: "Scrapes a Prometheus exporter.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "http://10.1.0.7:9100/metrics", Secret: fetch.Secret,
			Options: fetch.Options(&agentlessv1.Option{
				Name: "job", Type: kind.TextOption, Help: `the label job of its series, if not "node" for a node_exporter and else the source's name`,
			}),
		},
		Class: "service", Timeout: 10 * time.Second, Open: newProber,
	}
}

type prober struct {
	kind.Source
	client *fetch.Client
	// isNodeExporter says whether the last page came from a node_exporter. Before the first page,
	// it is guessed from the port.
	isNodeExporter bool
}

func newProber(s kind.Source) (kind.Prober, error) {
	client, err := fetch.New(s)
	if err != nil {
		return nil, err
	}

	target := *client.URL
	target.Path = cmp.Or(target.Path, "/metrics")
	client.URL = &target
	client.SetDefaultHeader("Accept", "text/plain;version=0.0.4,*/*;q=0.1")
	client.SetDefaultHeader("Accept-Encoding", "gzip")
	return &prober{Source: s, client: client, isNodeExporter: s.Target.Port == nodePort}, nil
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	var scraped page
	began := time.Now()
	err := p.client.Fetch(ctx, r, func(body io.Reader) (err error) {
		scraped, err = parsePage(body)
		return err
	})
	if err == nil {
		p.isNodeExporter = scraped.families["node_exporter_build_info"] != nil
	}

	job := p.GetName()
	instance := p.Target.Address()
	if p.isNodeExporter {
		job = nodeJob
	}
	job = cmp.Or(p.Option("job"), job)

	r.AddBool("up", err == nil, "instance", instance, "job", job)
	r.Add("scrape_duration_seconds", time.Since(began).Seconds(), "instance", instance, "job", job)
	r.Add("scrape_samples_scraped", float64(scraped.samples), "instance", instance, "job", job)
	if err == nil {
		r.AddFinding("The exporter has %d series, which get the labels job=%q and instance=%q.", scraped.samples, job, instance)
		scraped.addTo(r, job, instance)
	}
	return err
}
