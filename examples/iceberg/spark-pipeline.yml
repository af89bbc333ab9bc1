name: iceberg_sales
# A name for what the tables have read. Nothing is written there.
storage: file:///iceberg_sales/pipeline-storage
database: landing
libraries:
  - glob:
      include: transformations/**
