-- What Metabase, Grafana, DBeaver and Power BI look up when they connect, without numbers of objects, which are others on each server.
SET extra_float_digits = 3;
SET application_name = 'a program';
SHOW TRANSACTION ISOLATION LEVEL;
SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL READ UNCOMMITTED;
SHOW standard_conforming_strings;
SHOW timezone;
SELECT current_schema(), session_user, current_database();
SELECT name, setting FROM pg_catalog.pg_settings WHERE name = 'standard_conforming_strings';
SELECT datname, datallowconn, datistemplate FROM pg_catalog.pg_database WHERE datname = current_database();
SELECT count(*) > 50 AS many FROM pg_catalog.pg_get_keywords() WHERE word <> ALL ('{select,from}'::text[]);
SELECT enumlabel FROM pg_catalog.pg_enum WHERE 1 <> 1 LIMIT 1;
-- Schemas and tables with their comments.
SELECT s.nspname, d.description FROM pg_catalog.pg_namespace s
LEFT OUTER JOIN pg_catalog.pg_description d ON d.objoid = s.oid AND d.objsubid = 0 AND d.classoid = 'pg_namespace'::regclass
WHERE s.nspname = 'gold' ORDER BY s.nspname;
SELECT s.nspname AS schema, r.relname AS name, CASE r.relkind WHEN 'r' THEN 'a table' WHEN 'v' THEN 'a view' ELSE NULL END AS kind,
    d.description, pg_catalog.pg_get_expr(r.relpartbound, r.oid) AS bound, pg_catalog.pg_get_partkeydef(r.oid) AS parts
FROM pg_catalog.pg_class r JOIN pg_catalog.pg_namespace s ON r.relnamespace = s.oid
LEFT JOIN pg_catalog.pg_description d ON d.objoid = r.oid AND d.objsubid = 0 AND d.classoid = 'pg_class'::regclass
LEFT JOIN pg_stat_user_tables t ON t.schemaname = s.nspname AND t.relname = r.relname
WHERE s.nspname = 'gold' AND r.relkind IN ('r', 'p', 'v', 'f', 'm') ORDER BY name;
-- What the user may do.
WITH objects AS (
    SELECT schemaname, tablename AS name FROM pg_catalog.pg_tables UNION SELECT schemaname, viewname FROM pg_catalog.pg_views
    UNION SELECT schemaname, matviewname FROM pg_catalog.pg_matviews
)
SELECT schemaname, name,
    pg_catalog.has_any_column_privilege(current_user, '"' || replace(schemaname, '"', '""') || '"."' || name || '"', 'select') AS reads,
    pg_catalog.has_table_privilege(current_user, '"' || schemaname || '"."' || name || '"', 'delete') AS deletes
FROM objects WHERE schemaname !~ '^pg_' AND schemaname <> 'information_schema'
    AND pg_catalog.has_schema_privilege(current_user, schemaname, 'usage') ORDER BY name;
-- Tables by the names that a query needs, and columns of one whose name is in one piece.
SELECT CASE WHEN quote_ident(table_schema) IN (
        SELECT trim(path[i]) FROM generate_series(array_lower(string_to_array(current_setting('search_path'), ','), 1),
            array_upper(string_to_array(current_setting('search_path'), ','), 1)) AS i,
            string_to_array(current_setting('search_path'), ',') path
    ) THEN quote_ident(table_name) ELSE quote_ident(table_schema) || '.' || quote_ident(table_name) END AS "table"
FROM information_schema.tables WHERE table_schema NOT IN ('information_schema', 'pg_catalog') ORDER BY 1;
SELECT quote_ident(column_name) AS "column", data_type AS "type" FROM information_schema.columns
WHERE CASE WHEN array_length(parse_ident('gold.sales'), 1) = 2
    THEN quote_ident(table_schema) = (parse_ident('gold.sales'))[1] AND quote_ident(table_name) = (parse_ident('gold.sales'))[2]
    ELSE quote_ident(table_name) = 'gold.sales' END ORDER BY ordinal_position;
-- Types, by which drivers know how to read values.
SELECT n.nspname, t.typname, t.oid, CASE WHEN p.proname = 'array_recv' THEN 'a' ELSE t.typtype END AS kind,
    CASE WHEN p.proname = 'array_recv' THEN t.typelem WHEN t.typtype = 'r' THEN r.rngsubtype ELSE 0 END AS element
FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace JOIN pg_proc p ON p.oid = t.typreceive
LEFT OUTER JOIN pg_class c ON c.oid = t.typrelid LEFT OUTER JOIN pg_range r ON r.rngtypid = t.oid
WHERE t.typname IN ('bool', 'int8', 'text', 'numeric', 'date', 'timestamptz', '_int8', '_text') ORDER BY t.oid;
SELECT n.nspname = ANY(current_schemas(true)) AS is_known, t.typname, format_type(nullif(t.typbasetype, 0), t.typtypmod) AS base
FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON t.typnamespace = n.oid WHERE t.oid = 1700;
DISCARD ALL;
