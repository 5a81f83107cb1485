# stage.py copies this file next to the pages, and appends the site's name with its version, and the navigation.
# There is no repo_url, because the theme would then call GitHub's API from each page.
site_description: A replicated configuration store for Kubernetes
docs_dir: pages
site_dir: html

theme:
  logo: mark.svg
  favicon: mark.svg
  font: false # The default fonts come from Google.
  features: [content.code.copy, navigation.footer, navigation.tabs, navigation.tabs.sticky, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}

# With the offline plugin and its polyfill, the search also works without a web server.
plugins: [search, offline]
extra:
  polyfills: [scripts/iframe-worker.js]
extra_javascript: [scripts/mermaid.js]
extra_css: [site.css]

validation:
  invalid_links: true
  invalid_link_anchors: true

markdown_extensions:
  - tables
  - toc:
      permalink: true
      # This gives headings the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
