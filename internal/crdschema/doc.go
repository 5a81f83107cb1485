// Command crdschema converts CRDs to JSON Schemas for editors and kubeconform:
//
//	crdschema DIR CRD...
//
// It writes DIR/KIND_VERSION.json for each version. A schema rejects unknown fields, as kubectl does,
// but lacks the CRD's CEL rules. tools/dist.sh runs the command for a release.
package main
