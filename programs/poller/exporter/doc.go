// Package exporter is the kind of source that scrapes a Prometheus exporter, so that rules and
// dashboards written for Prometheus work.
//
// Series keep their names and labels, and get the labels job and instance. The series up,
// scrape_duration_seconds and scrape_samples_scraped are added. If the exporter sets a reserved
// label, the label gets the prefix exported_. Series whose names belong to warren or to the scraper
// are left out. The exporter's timestamps are ignored, and one malformed line makes the whole
// scrape fail.
package exporter
