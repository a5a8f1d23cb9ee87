// Package yamlfile reads YAML as people save it: rules, their tests, receivers and
// storage settings.
//
// It accepts byte-order marks, UTF-16 and any line ends. Where an error is caused by something that
// an editor does not show, such as a non-breaking space, it names that cause. Syntax errors quote
// nothing from the file, which may hold secrets. The meaning of the keys is left to the caller.
package yamlfile
