//! The digits of dates, times and offsets, written without `std::fmt` because that is slow. Pure.

/// `+01`, with minutes and seconds only if it has them.
pub(crate) fn write_offset(offset: i32, out: &mut String) {
    let seconds = u64::from(offset.unsigned_abs());
    out.push(if offset < 0 { '-' } else { '+' });
    write_digits(seconds / 3600, 2, out);
    if !seconds.is_multiple_of(3600) {
        write_pair(':', seconds / 60 % 60, out);
    }
    if !seconds.is_multiple_of(60) {
        write_pair(':', seconds % 60, out);
    }
}

/// With zeros before it up to `width`.
pub(crate) fn write_digits(mut number: u64, width: usize, out: &mut String) {
    let mut digits = [b'0'; 20];
    let mut count = 0;
    for digit in digits.iter_mut().rev() {
        *digit = last_digit(number);
        (number, count) = (number / 10, count + 1);
        if number == 0 {
            break;
        }
    }
    out.extend(digits.iter().skip(digits.len().saturating_sub(width.max(count))).map(|digit| char::from(*digit)));
}

pub(crate) fn write_pair(separator: char, number: u64, out: &mut String) {
    out.push(separator);
    out.push(last_digit(number / 10).into());
    out.push(last_digit(number).into());
}

fn last_digit(number: u64) -> u8 {
    b'0' + u8::try_from(number % 10).unwrap_or_default()
}
