// Package rule reads Prometheus rule files and evaluates their expressions and
// templates. It holds the default rules, in default.yaml.
//
// Prometheus' own packages check the format and run the queries. This package only finds the series
// that match a rule at one time. Turning matches into pending, firing and resolved alerts is left
// to the caller: package alert on a controller, or package unittest in a test.
package rule
