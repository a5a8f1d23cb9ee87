// Package nesting limits the depth and the number of parts of untrusted JSON and XML.
//
// A limit on a document's size is not enough. A decoder keeps a record for each open element, and a
// list grows by a whole struct for each "{}", so three bytes of input can take over a hundred bytes
// of memory. This package refuses such a document before that memory is allocated. Its error
// messages call the document "it".
package nesting
