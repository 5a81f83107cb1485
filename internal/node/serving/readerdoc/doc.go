// Package readerdoc works out the document that a reader gets from a channel's release: which layers it merges,
// its bytes, and what a candidate release does to it.
//
// It checks no permission. So only package gate holds a [Renderer], and hands the rollout driver a [Comparer],
// which reveals no value.
//
//	layers.go   the layers of a request, and of the short form, which names only the channel
//	render.go   renders from a release
//	compare.go  what a candidate release does to a reader's document
package readerdoc
