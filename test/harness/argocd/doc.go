// Package argocd runs the health script of config/argocd in Argo CD's Lua interpreter.
//
// It opens only Lua's base library, because Argo CD doesn't open the string library. It never imports the product.
//
// The tests of internal/controller call it.
package argocd
