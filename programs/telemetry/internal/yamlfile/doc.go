// Package yamlfile reads YAML as people save it: rules, their tests, receivers and
// storage settings.
//
// It accepts byte-order marks, UTF-16 and any line ends, and names the causes of
// errors that an editor does not show. Errors of syntax quote nothing from the file,
// which may hold secrets. What the keys mean is left to the caller.
package yamlfile
