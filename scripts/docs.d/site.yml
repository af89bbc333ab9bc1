# Settings of Zensical. website.py adds the navigation.
site_name: Lake
use_directory_urls: false
theme:
  # Other fonts would come from another host.
  font: false
  icon:
    logo: lucide/waves
  features: [content.code.copy, navigation.footer, navigation.indexes, navigation.prune, navigation.sections, navigation.tabs, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default}
    - {media: "(prefers-color-scheme: dark)", scheme: slate}
plugins:
  - offline
  - search:
      # A result must have every word that was typed, so the small words of a question count as separators.
      separator: '[\s\-_,:!?=\[\]()\\"`/]+|\.(?!\d)|\b(?:[Hh]ow|[Ww]hat|[Ww]hich|[Ww]hy|[Dd]oes|[Dd]o|[Cc]an|[Ii]s|are|[Ii]|it|my|an?|the|to|of|on|from|with|and|or)\b'
extra:
  generator: false
  polyfills: [assets/iframe-worker.js]
extra_css: [assets/manual.css]
validation:
  invalid_links: true
  invalid_link_anchors: true
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      # The anchors of GitHub and of `lake help`.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
