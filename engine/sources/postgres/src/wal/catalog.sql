-- One statement, so that all parts are of one moment. It takes no lock on the table. $1 is the table, $2 the publication.
WITH RECURSIVE family AS (
    SELECT $1::oid AS oid, 0::bigint AS attached_by
    UNION ALL SELECT i.inhrelid, i.xmin::text::bigint FROM pg_inherits i JOIN family f ON i.inhparent = f.oid
), types AS (
    -- Types of users that each column is made of: through domains, arrays, composites and ranges.
    SELECT attnum, atttypid AS oid FROM pg_attribute WHERE attrelid = $1 AND atttypid >= 16384 AND attgenerated = ''
    UNION SELECT attnum, unnest((
        SELECT ARRAY[t.typbasetype, t.typelem]
            || ARRAY(SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0)
            || ARRAY(SELECT rngsubtype FROM pg_range WHERE t.oid IN (rngtypid, rngmultitypid))
        FROM pg_type t WHERE t.oid = types.oid))
    FROM types WHERE oid >= 16384
)
SELECT json_build_object(
    'table', c.oid::bigint,
    'columns_ever', c.relnatts,
    'is_partitioned', c.relkind = 'p',
    'columns', ARRAY(
        SELECT json_build_object(
            'number', a.attnum, 'name', a.attname, 'type_id', a.atttypid::bigint, 'written_by', a.xmin::text::bigint)
        FROM pg_attribute a WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''
        ORDER BY a.attnum),
    'members', ARRAY(
        SELECT (SELECT json_build_object(
                    'id', m.oid::bigint, 'name', m.relname, 'file', m.relfilenode::bigint, 'attached_by', f.attached_by)
                FROM pg_class m WHERE m.oid = f.oid)
        FROM family f ORDER BY f.oid),
    'labels', ARRAY(
        SELECT json_build_object('column', t.attnum, 'id', e.oid::bigint, 'text', e.enumlabel, 'written_by', e.xmin::text::bigint)
        FROM types t JOIN pg_enum e ON e.enumtypid = t.oid ORDER BY t.attnum, e.oid),
    'composites', ARRAY(
        SELECT json_build_array(t.attnum, (
            SELECT string_agg(a.atttypid::text, ',' ORDER BY a.attnum) FROM pg_attribute a
            WHERE a.attrelid = (SELECT typrelid FROM pg_type WHERE oid = t.oid) AND a.attnum > 0))
        FROM types t WHERE t.oid >= 16384 ORDER BY t.attnum, t.oid),
    'identity', json_build_object(
        'is_full', c.relreplident = 'f',
        'key', ARRAY(
            SELECT unnest((x.indkey::int2[])[0:x.indnkeyatts - 1]) FROM pg_index x
            WHERE x.indrelid = $1 AND x.indisvalid AND CASE WHEN c.relreplident = 'i' THEN x.indisreplident ELSE x.indisprimary END),
        'constraint', (SELECT oid::bigint FROM pg_constraint WHERE conrelid = $1 AND contype = 'p')),
    'publication', (
        SELECT json_build_object(
            'id', p.oid::bigint,
            'written_by', p.xmin::text::bigint,
            'entry', (SELECT oid::bigint FROM pg_publication_rel WHERE prpubid = p.oid AND prrelid = $1))
        FROM pg_publication p WHERE p.pubname = $2::name)
)::text FROM pg_class c WHERE c.oid = $1
