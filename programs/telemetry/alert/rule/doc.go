// Package rule reads Prometheus rule files and evaluates their expressions and
// templates. It holds the default rules, in default.yaml.
//
// Prometheus' own packages check the format and run the queries. What a match
// becomes over time is left to the caller: package alert on a controller, package
// unittest in a test.
package rule
