// Package exporter is the kind of source that scrapes a Prometheus exporter, so that rules and
// dashboards written for Prometheus work.
//
// Series keep their names and labels, and get the labels job and instance. The series up,
// scrape_duration_seconds and scrape_samples_scraped are added. A label that the page may not set
// gets the prefix exported_. Series whose names belong to warren or to the scraper are left out.
// The page's timestamps are ignored, and a page with a malformed line is refused as a whole.
package exporter
