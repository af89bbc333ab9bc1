-- The examples of docs/reference/postgres-functions.md, one in a line and without SELECT.
-- Each is for the first function that it calls, or for the one that its comment names.
abs(-4.25)
acos(1)
acosd(0)
acosh(1)
age(timestamp '2026-03-15', timestamp '2024-01-10')
array_append(ARRAY[10, 20], 30)
array_cat(ARRAY[10], ARRAY[20, 30])
array_dims(ARRAY[10, 20, 30])
array_fill(0, ARRAY[3])
array_length(ARRAY[10, 20, 30], 1)
array_lower(ARRAY[10, 20, 30], 1)
array_ndims(ARRAY[10, 20])
array_position(ARRAY['new', 'paid'], 'paid')
array_positions(ARRAY[10, 20, 10], 10)
array_prepend(5, ARRAY[10, 20])
array_remove(ARRAY[10, 20, 10], 10)
array_replace(ARRAY[10, 20, 10], 10, 0)
array_to_json(ARRAY['new', 'paid'])
array_to_string(ARRAY['new', NULL, 'paid'], '/', '?')
array_upper(ARRAY[10, 20, 30], 1)
ascii('Lake')
asin(1)
asind(1)
asinh(0)
atan(1)
atan2(0, -1)
atan2d(1, 1)
atand(-1)
atanh(0)
bit_count('\x0f01'::bytea)
bit_length('Köln')
btrim('--paid-', '-')
cardinality(ARRAY[10, 20, 30])
cbrt(8)
ceil(4.25)
ceiling(-4.25)
char_length('Köln')
character_length('Graz')
chr(8364)
concat('order ', 7, NULL)
concat_ws('-', 2026, NULL, 'Q1')
convert('ö'::bytea, 'UTF8', 'LATIN1')
convert_from('\x4bc3b66c6e', 'UTF8')
convert_to('Köln', 'UTF8')
cos(pi())
cosd(120)
cosh(0)
round(cot(1)::numeric, 4) -- cot
cotd(135)
date_bin('10 minutes', timestamp '2026-03-15 09:47', timestamp '2026-01-01')
date_part('quarter', date '2026-08-15')
date_trunc('month', timestamp '2026-03-15 09:47')
decode('TGFrZQ==', 'base64')
degrees(pi())
div(7.5, 2)
encode('Lake', 'base64')
exp(1::float8)
extract(year FROM date '2026-03-15')
factorial(6)
floor(-4.25)
format('%I = %L', 'Order ID', 'A-7')
gcd(12, 18)
generate_series(10, 30, 10)
generate_subscripts(ARRAY['new', 'paid'], 1)
get_bit('\x02'::bytea, 1)
get_byte('Lake'::bytea, 0)
initcap('new york')
isfinite(date '2026-03-15')
json_array_elements('[7, "paid"]')
json_array_elements_text('[7, "paid"]')
json_array_length('[7, [8, 9]]')
json_build_array(7, 'paid', NULL)
json_build_object('id', 7, 'status', 'paid')
key, value FROM json_each('{"id": 7, "status": "paid"}')
key, value FROM json_each_text('{"id": 7, "status": "paid"}')
json_extract_path('{"to": {"city": "Graz"}}', 'to', 'city')
json_extract_path_text('{"to": {"city": "Graz"}}', 'to', 'city')
json_object(ARRAY['city'], ARRAY['Graz'])
json_object_keys('{"status": "paid", "id": 7}')
json_strip_nulls('{"id": 7, "note": null}')
json_typeof('[7]')
jsonb_array_elements('[7, "paid"]')
jsonb_array_elements_text('[7, "paid"]')
jsonb_array_length('[7, [8, 9]]')
jsonb_build_array(7, 'paid', NULL)
jsonb_build_object('status', 'paid', 'id', 7)
jsonb_concat('{"id": 7}', '{"status": "paid"}')
jsonb_contained('[7]', '[7, 8]')
jsonb_contains('{"id": 7, "status": "paid"}', '{"id": 8}')
jsonb_delete('{"id": 7, "status": "paid"}', 'status')
jsonb_delete_path('{"items": [7, 8]}', ARRAY['items', '0'])
key, value FROM jsonb_each('{"id": 7, "status": "paid"}')
key, value FROM jsonb_each_text('{"id": 7, "status": "paid"}')
jsonb_exists('{"id": 7}', 'id')
jsonb_exists_all('{"id": 7}', ARRAY['id', 'status'])
jsonb_exists_any('{"id": 7}', ARRAY['id', 'status'])
jsonb_extract_path('{"to": {"city": "Graz"}}', 'to', 'city')
jsonb_extract_path_text('{"to": {"city": "Graz"}}', 'to', 'city')
jsonb_insert('[7, 9]', ARRAY['1'], '8')
jsonb_object(ARRAY['city'], ARRAY['Graz'])
jsonb_object_keys('{"status": "paid", "id": 7}')
jsonb_pretty('{"id": 7}')
jsonb_set('{"id": 7}', ARRAY['id'], '8')
jsonb_set_lax('{"id": 7}', ARRAY['id'], NULL)
jsonb_strip_nulls('{"id": 7, "note": null}')
jsonb_typeof('7')
justify_days(interval '70 days')
justify_hours(interval '52 hours')
justify_interval(interval '29 days 50 hours')
lcm(12, 18)
left('bronze', 3)
length('Köln')
like_escape('100!%', '!')
ln(2::float8)
log(2, 1024)
log10(100::float8)
lower('PAID')
lpad('7', 4, '0')
ltrim('0070', '0')
make_date(2026, 3, 15)
make_interval(weeks => 2, hours => 6)
make_time(9, 47, 5)
make_timestamp(2026, 3, 15, 9, 47, 5)
make_timestamptz(2026, 3, 15, 9, 47, 5, 'Europe/Vienna')
md5('Lake')
min_scale(4.2500)
mod(-7, 3)
num_nonnulls(7, NULL, 'paid')
num_nulls(7, NULL, 'paid')
octet_length('Köln')
(time '09:00', time '11:00') OVERLAPS (time '10:00', time '12:00') -- overlaps
overlay('4711-0815' PLACING 'xxxx' FROM 1)
parse_ident('Gold."Daily Sales"')
pg_size_bytes('2 MB')
pg_size_pretty(52428800::bigint)
pi()
position('.' IN 'gold.sales')
pow(2, 10)
power(16::float8, 0.5)
quote_ident('Order ID')
quote_literal('it''s paid')
quote_nullable(7)
radians(180)
regexp_count('A-7, B-12', '\d+')
regexp_instr('A-7, B-12', '\d\d')
regexp_like('Paid', '^p', 'i')
regexp_match('A-7, B-12', '(\w)-(\d+)')
regexp_matches('A-7, B-12', '(\w)-(\d+)', 'g')
regexp_replace('A-7, B-12', '\d', '#', 'g')
regexp_split_to_array('A-7, B-12', ', *')
regexp_split_to_table('A-7, B-12', ', *')
regexp_substr('A-7, B-12', '\d+', 1, 2)
repeat('ab', 3)
replace('4,25', ',', '.')
reverse('gold')
right('bronze', 3)
round(4.25, 1)
row_to_json(sales) FROM sales WHERE id = 1
rpad('7', 4, '.')
rtrim('0070', '0')
scale(4.2500)
set_bit('\x00'::bytea, 1, 1)
set_byte('\x0000'::bytea, 1, 255)
substr(sha224('Lake'), 1, 8) -- sha224
substr(sha256('Lake'), 1, 8) -- sha256
substr(sha384('Lake'), 1, 8) -- sha384
substr(sha512('Lake'), 1, 8) -- sha512
sign(-4.25)
similar_to_escape('gold%')
sin(pi() / 2)
sind(150)
sinh(0)
split_part('gold.sales', '.', 2)
sqrt(81)
starts_with('gold.sales', 'gold')
string_to_array('new/?/paid', '/', '?')
string_to_table('new/paid', '/')
strpos('gold.sales', '.')
substr('gold.sales', 6, 4)
substring('B-12' FROM '\d+')
round(tan(1)::numeric, 4) -- tan
tand(135)
tanh(0)
timezone('Europe/Vienna', timestamptz '2026-03-15 09:47+00')
to_char(timestamp '2026-03-15 09:47', 'DD.MM.YYYY HH24:MI')
to_date('15.03.2026', 'DD.MM.YYYY')
to_hex(255)
to_json(date '2026-03-15')
to_jsonb(ARRAY[7, 8])
to_number('1,204.25', '9,999.99')
to_timestamp('15.03.2026 09:47', 'DD.MM.YYYY HH24:MI')
translate('1.204,25', ',.', '.')
trim_array(ARRAY[10, 20, 30], 1)
trim_scale(4.2500)
trunc(4.29, 1)
unistr('K\00f6ln')
upper('paid')
width_bucket(42.0, 0, 100, 10)
-- Aggregates
any_value(city) FROM sales WHERE id < 3
array_agg(amount ORDER BY id) FROM sales
avg(amount::float8) FROM sales
bit_and(amount) FROM sales
bit_or(amount) FROM sales
bit_xor(amount) FROM sales
bool_and(amount > 10) FROM sales
bool_or(amount > 10) FROM sales
round(corr(amount, id)::numeric, 2) FROM sales -- corr
count(DISTINCT city) FROM sales
round(covar_pop(amount, id)::numeric, 2) FROM sales -- covar_pop
covar_samp(amount, id) FROM sales
max(amount) FROM sales
min(city) FROM sales
percentile_cont(0.25) WITHIN GROUP (ORDER BY amount) FROM sales
regr_avgx(amount, id) FROM sales
regr_avgy(amount, id) FROM sales
regr_count(amount, id) FROM sales
round(regr_intercept(amount, id)::numeric, 2) FROM sales -- regr_intercept
round(regr_r2(amount, id)::numeric, 2) FROM sales -- regr_r2
round(regr_slope(amount, id)::numeric, 2) FROM sales -- regr_slope
regr_sxx(amount, id) FROM sales
regr_sxy(amount, id) FROM sales
regr_syy(amount, id) FROM sales
stddev(amount::float8) FROM sales
round(stddev_pop(amount), 2) FROM sales -- stddev_pop
stddev_samp(amount::float8) FROM sales
string_agg(city, '/' ORDER BY id) FROM sales
sum(amount) FILTER (WHERE city = 'Graz') FROM sales
round(var_pop(amount), 2) FROM sales -- var_pop
var_samp(amount::float8) FROM sales
-- Window functions
cume_dist() OVER (PARTITION BY city ORDER BY amount) FROM sales ORDER BY id
dense_rank() OVER (ORDER BY city) FROM sales ORDER BY id
first_value(amount) OVER (PARTITION BY city ORDER BY id) FROM sales ORDER BY id
lag(amount) OVER (ORDER BY id) FROM sales ORDER BY id
last_value(amount) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND 1 FOLLOWING) FROM sales ORDER BY id
lead(amount, 1, 0) OVER (ORDER BY id) FROM sales ORDER BY id
nth_value(amount, 2) OVER (ORDER BY id) FROM sales ORDER BY id
ntile(2) OVER (ORDER BY id) FROM sales ORDER BY id
percent_rank() OVER (ORDER BY amount) FROM sales ORDER BY id
rank() OVER (ORDER BY city) FROM sales ORDER BY id
row_number() OVER (ORDER BY amount DESC) FROM sales ORDER BY id
